package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/test/bench"
)

// delivery records when a delta was stored.
type delivery struct {
	last int64
	at   time.Time
}

// tale is the parsed output of the "follow" process.
type tale struct {
	told    chan delivery // closed when the output ends; the other fields are then safe to read
	outcome outcome
	err     error
}

func listen(p *bench.Process) *tale {
	t := &tale{told: make(chan delivery, 1<<16)} // more deltas than a run produces
	go func() {
		defer close(t.told)
		for {
			line, err := p.Out.ReadString('\n')
			if err != nil {
				return
			}
			if strings.HasPrefix(line, "{") {
				t.err = json.Unmarshal([]byte(line), &t.outcome)
				continue
			}
			var d delivery
			var nanoseconds int64
			if _, err := fmt.Sscan(line, &d.last, &nanoseconds); err != nil {
				t.err = fmt.Errorf("%q: %w", line, err)
				continue
			}
			d.at = time.Unix(0, nanoseconds)
			t.told <- d
		}
	}()
	return t
}

// await returns the deltas up to the one that contains revision.
func (t *tale) await(ctx context.Context, revision int64) (all []delivery, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		select {
		case d, ok := <-t.told:
			if !ok {
				return nil, errors.Join(errors.New("it ended early"), t.err)
			}
			if all = append(all, d); d.last >= revision {
				return all, nil
			}
		case <-ctx.Done():
			return nil, fmt.Errorf("revision %d is not stored: %w", revision, ctx.Err())
		}
	}
}

// follows measures the time from a write's acknowledgement until it is in the store.
func (b *bed) follows(ctx context.Context) error {
	p, err := bench.Start(bench.Again(ctx, "follow", b.from, b.to))
	if err != nil {
		return err
	}
	t := listen(p)
	if err := b.awaitBacklog(ctx, t); err != nil {
		return errors.Join(err, p.Stop())
	}

	writing, stop := context.WithTimeout(ctx, b.follow)
	defer stop()
	begun := time.Now()
	all, err := load(writing, b.etcd, b.deltas, 256)
	took := time.Since(begun)
	var stored []delivery
	if err == nil {
		slices.SortFunc(all, func(a, b write) int { return int(a.revision - b.revision) })
		stored, err = t.await(ctx, all[len(all)-1].revision)
	}
	err = errors.Join(err, p.In.Close())
	for range t.told { // drain until the process exits
	}
	if err := errors.Join(err, p.Wait(), t.err); err != nil {
		return err
	}
	aged := slices.Sorted(slices.Values(ages(all, stored)))
	bench.Print("delta_writes_per_second", float64(len(all))/took.Seconds(), "1/s")
	bench.Print("delta_objects", float64(len(stored)), "objects")
	bench.Print("delta_age_p50_seconds", bench.Quantile(aged, 0.5).Seconds(), "s")
	bench.Print("delta_age_p99_seconds", bench.Quantile(aged, 0.99).Seconds(), "s")
	bench.Print("delta_age_max_seconds", bench.Quantile(aged, 1).Seconds(), "s")
	bench.Print("delta_cpu_seconds", t.outcome.CPU.Seconds(), "s")
	bench.Print("delta_peak_rss_mb", float64(t.outcome.Anon)/(1<<20), "MiB")
	return nil
}

// awaitBacklog waits for the writes since the backup. On a master, the previous backup's deltas go on until those are stored.
func (b *bed) awaitBacklog(ctx context.Context, t *tale) error {
	begun := time.Now()
	last, err := b.etcd.Put(ctx, "/registry/load/backlog", "")
	if err != nil {
		return err
	}

	_, err = t.await(ctx, last.Header.Revision)
	bench.Print("delta_backlog_seconds", time.Since(begun).Seconds(), "s")
	return err
}

// ages returns the age of each write when its delta was stored. The writes must be sorted by revision.
func ages(all []write, stored []delivery) (aged []time.Duration) {
	for _, w := range all {
		for stored[0].last < w.revision {
			stored = stored[1:]
		}
		aged = append(aged, stored[0].at.Sub(w.done))
	}
	return aged
}
