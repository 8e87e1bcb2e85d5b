package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/status/progress"
	"rekindle/operator/status/timeline"
	"rekindle/test/bench"
	"rekindle/test/fake/cloud"
	"rekindle/test/fake/s3"
	"rekindle/test/lab/binaries"
	"rekindle/test/lab/node"
	"rekindle/test/lab/region"
)

// laboratory is the environment that the benchmark runs in.
type laboratory struct {
	dir     string
	set     binaries.Set
	region  *region.Region
	baked   string        // the role that images are baked for
	far     time.Duration // the agent's share of the current role's boot time, with added S3 latency
	verbose bool
}

// sample is one boot.
type sample struct {
	toUnits  time.Duration
	etcd     time.Duration // part of toUnits spent starting etcd
	own      time.Duration // part of toUnits when no unit was starting
	timeline *progress.Timeline
	rss      int64 // bytes
	requests map[string]int
	s3       []s3.Request
	started  time.Time
}

// bake builds the image for the next instance.
func (b *laboratory) bake(root string) error {
	var out bytes.Buffer
	if err := b.region.Bake(context.Background(), root, store, b.baked, &out); err != nil {
		return fmt.Errorf("%w\n%s", err, &out)
	}
	return nil
}

// The measured roles. A master creates a new cluster. A successor replaces the cluster's only master after it terminates, and restores
// etcd.
const (
	master    = "master"
	successor = "successor"
	minion    = "minion"
)

// measure boots one warm-up instance and then one instance per run. Minions boot alongside a master, which signs their certificates. For
// successors, the warm-up instance creates the cluster.
func (b *laboratory) measure(ctx context.Context, role string, runs int) (_ []sample, err error) {
	if role == successor {
		defer func() { err = errors.Join(err, b.forget(ctx)) }()
	}
	if role == minion {
		_, end, err := b.launch(ctx, master)
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, end()) }()
	}
	first, err := b.boot(ctx, role)
	if err != nil {
		return nil, err
	}
	b.tell(role, "first", first)
	if b.far, err = b.bootFar(ctx, role); err != nil {
		return nil, err
	}
	var samples []sample
	for i := range runs {
		s, err := b.boot(ctx, role)
		if err != nil {
			return nil, fmt.Errorf("run %d: %w", i+1, err)
		}
		b.tell(role, fmt.Sprintf("run %d", i+1), s)
		samples = append(samples, s)
	}
	return samples, nil
}

// farAway is the S3 latency added to count round trips. It is long compared with the agent's work between requests.
const farAway = 100 * time.Millisecond

// bootFar returns the agent's share of the boot time with farAway added to each S3 request.
func (b *laboratory) bootFar(ctx context.Context, role string) (time.Duration, error) {
	fault := b.region.S3.Faults().Add(s3.Fault{Do: s3.Latency(farAway)})
	defer fault.Remove()
	s, err := b.boot(ctx, role)
	b.tell(role, "far away", s)
	return s.own, err
}

// rounds returns the number of sequential S3 round trips in a boot. Concurrent requests count as one.
func (b *laboratory) rounds(samples []sample) float64 {
	near := bench.Median(samples, func(s sample) float64 { return s.own.Seconds() })
	return math.Round((b.far.Seconds() - near) / farAway.Seconds())
}

func (b *laboratory) tell(role, name string, s sample) {
	if !b.verbose || s.timeline == nil {
		return
	}
	fmt.Fprintf(os.Stderr, "\n%s, %s: %v, %d MiB, %v\n", role, name, s.toUnits.Round(time.Millisecond), s.rss>>20, s.requests)
	if err := timeline.DrawText(os.Stderr, s.timeline, 100); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
	for _, q := range s.s3 {
		fmt.Fprintf(os.Stderr, "%6d ms  s3 %d %s %s %s\n", q.Time.Sub(s.started).Milliseconds(), q.Status, q.Method, q.Path, q.Query)
	}
}

// launch launches an instance and waits until it is ready. end terminates it. For a master, end also deletes the cluster, so the next
// master creates new authorities and a new etcd instead of waiting for this one's data.
func (b *laboratory) launch(ctx context.Context, role string) (n *node.Node, end func() error, err error) {
	profile, tag := region.MasterProfile, master
	if role == minion {
		profile, tag = region.NodeProfile, minion
	}
	b.baked = tag
	i, err := b.region.Cloud.Launch(cloud.InstanceSpec{
		Type: "m5.large", Role: profile, UserData: []byte("store: " + store + "\n"),
		Tags:     map[string]string{"rekindle:role": tag, "rekindle:cluster": "demo"},
		Metadata: cloud.MetadataOptions{Tags: true},
	})
	if err != nil {
		return nil, nil, err
	}
	end = func() error {
		b.region.Cloud.Terminate(i.ID)
		b.region.Cloud.Settle()
		if role != master {
			return nil
		}
		return b.forget(ctx)
	}
	b.region.Cloud.Settle()
	if n = b.region.Node(i.ID); n == nil {
		return nil, nil, errors.Join(fmt.Errorf("instance %s did not start", i.ID), b.region.Err(), end())
	}
	if _, err := n.Ready(ctx); err != nil {
		log, _ := os.ReadFile(n.Log) //nolint:errcheck // the error says enough without it
		return nil, nil, errors.Join(fmt.Errorf("%w\n%s", err, log), end())
	}
	return n, end, nil
}

// forget deletes the cluster's state from the store.
func (b *laboratory) forget(ctx context.Context) error {
	var errs []error
	for _, path := range []string{"etcd/", "pki/", "discovery/"} {
		errs = append(errs, b.region.EmptyStore(context.WithoutCancel(ctx), store, path))
	}
	return errors.Join(errs...)
}

// backedUp waits until the store has a complete backup taken at or after since.
func (b *laboratory) backedUp(ctx context.Context, since time.Time) error {
	records, err := b.region.Store(store)
	if err != nil {
		return err
	}
	for {
		all, err := backup.List(ctx, records, "main")
		if err != nil || slices.ContainsFunc(all, func(e backup.Entry) bool { return e.Complete && !e.Taken.Before(since.Truncate(time.Second)) }) {
			return err
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("no backup: %w", ctx.Err())
		}
	}
}

// boot measures one boot.
func (b *laboratory) boot(ctx context.Context, role string) (s sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	n, end, err := b.launch(ctx, role)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, end()) }()
	if s.rss, err = bench.Memory(n.PID(), bench.Peak); err != nil {
		return s, err
	}
	if s.timeline, err = n.Timeline(); err != nil {
		return s, err
	}
	if s.toUnits, s.etcd, s.own, err = toUnits(s.timeline, n.Started()); err != nil {
		return s, err
	}
	if role == successor {
		if err := b.backedUp(ctx, n.Started()); err != nil {
			return s, err
		}
	}
	if err := n.Stop(ctx); err != nil {
		return s, err
	}
	s.requests, s.s3, s.started = b.region.Requests(n.ID), b.region.S3Requests(n.ID), n.Started()
	// Ignore requests made after the boot, such as backups.
	s.s3 = slices.DeleteFunc(s.s3, func(q s3.Request) bool { return q.Time.After(s.timeline.Root.End) })
	s.requests["s3"] = len(s.s3)
	return s, nil
}

// toUnits returns the time from just before the agent's exec to the end of the last step that started a unit. etcd is the part spent
// starting etcd, which delays a new member's election by a random 100 ms to 1 s. own is the part not spent starting any unit.
func toUnits(timeline *progress.Timeline, started time.Time) (whole, etcd, own time.Duration, err error) {
	var last time.Time
	var units time.Duration
	var walk func(*progress.Span)
	walk = func(s *progress.Span) {
		if s.Name == "etcd: confirm" { // this step reapplies the plan after the boot's units have started
			return
		}
		if strings.HasPrefix(s.Name, "unit ") {
			units += s.End.Sub(s.Start)
			if s.End.After(last) {
				last = s.End
			}
		}
		if strings.HasPrefix(s.Name, "unit etcd-") {
			etcd += s.End.Sub(s.Start)
		}
		for _, step := range s.Steps {
			walk(step)
		}
	}
	walk(timeline.Root)
	if last.IsZero() {
		return 0, 0, 0, errors.New("the timeline has no step that started units")
	}
	whole = last.Sub(started)
	return whole, etcd, whole - units, nil
}
