package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/config"
	"rekindle/test/bench"
	"rekindle/test/bench/s3server"
)

// sample is one backup.
type sample struct {
	outcome
	quiet, busy [2]time.Duration // p50 and p99 of the writer before and during the backup
	read, rest  time.Duration    // p99 while etcd sent the snapshot, and after that
	overall     time.Duration    // p99 from one backup to the next
}

func benchmark(ctx context.Context, s setup) (err error) {
	if err := errors.Join(os.RemoveAll(s.work), os.MkdirAll(s.work, 0o755)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.work)) }()
	objects, err := os.MkdirTemp("/dev/shm", "rekindle-bench-") // S3 does not write to etcd's disk
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(objects)) }()
	to, stopS3, err := s3server.Start(ctx, objects)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopS3()) }()
	if err := s3server.CreateBucket(ctx, to); err != nil {
		return err
	}
	from, stopEtcd, err := bench.StartServer(ctx, "etcd", filepath.Join(s.work, "etcd"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopEtcd()) }()
	etcd, err := dial(from)
	if err != nil {
		return err
	}
	defer etcd.Close()
	if err := fill(ctx, etcd, s.mib); err != nil {
		return err
	}
	b := &bed{setup: s, etcd: etcd, from: from, to: to}
	if err := b.backups(ctx); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	if err := b.follows(ctx); err != nil {
		return fmt.Errorf("deltas: %w", err)
	}
	return nil
}

// bed is the test bed: an etcd member and an S3 server.
type bed struct {
	setup
	etcd     *clientv3.Client
	from, to string // URLs of etcd and S3
}

func (b *bed) backups(ctx context.Context) error {
	var all []sample
	for range b.runs {
		s, err := b.backup(ctx)
		if err != nil {
			return err
		}
		all = append(all, s)
	}
	seconds := func(name string, of func(sample) time.Duration) {
		bench.Print(name, bench.Median(all, func(s sample) float64 { return of(s).Seconds() }), "s")
	}
	ms := func(name string, of func(sample) time.Duration) {
		bench.Print(name, bench.Median(all, func(s sample) float64 { return of(s).Seconds() * 1000 }), "ms")
	}
	mib := func(name string, of func(sample) int64) {
		bench.Print(name, bench.Median(all, func(s sample) float64 { return float64(of(s)) / (1 << 20) }), "MiB")
	}
	seconds("backup_seconds", func(s sample) time.Duration { return s.Ended.Sub(s.Begun) })
	seconds("backup_snapshot_seconds", func(s sample) time.Duration { return s.Held })
	seconds("backup_cpu_seconds", func(s sample) time.Duration { return s.CPU })
	mib("backup_db_mib", func(s sample) int64 { return s.Size })
	mib("backup_bytes_uploaded", func(s sample) int64 { return s.Stored })
	mib("backup_peak_rss_mb", func(s sample) int64 { return s.Anon })
	mib("backup_peak_rss_with_mapped_db_mb", func(s sample) int64 { return s.All })
	ms("backup_writer_p50_quiet_ms", func(s sample) time.Duration { return s.quiet[0] })
	ms("backup_writer_p50_ms", func(s sample) time.Duration { return s.busy[0] })
	ms("backup_writer_p99_quiet_ms", func(s sample) time.Duration { return s.quiet[1] })
	ms("backup_writer_p99_ms", func(s sample) time.Duration { return s.busy[1] })
	ms("backup_writer_p99_snapshot_ms", func(s sample) time.Duration { return s.read })
	ms("backup_writer_p99_upload_ms", func(s sample) time.Duration { return s.rest })
	ms("backup_writer_p99_added_ms", func(s sample) time.Duration { return s.busy[1] - s.quiet[1] })
	bench.Print("backup_writer_p99_ratio", bench.Median(all, func(s sample) float64 { return s.busy[1].Seconds() / s.quiet[1].Seconds() }), "ratio")
	bench.Print("backup_writer_p99_overall_ratio", bench.Median(all, func(s sample) float64 { return s.overall.Seconds() / s.quiet[1].Seconds() }), "ratio")
	return nil
}

// backup measures a quiet period and then a backup, under the same write load.
func (b *bed) backup(ctx context.Context) (s sample, err error) {
	syscall.Sync()
	writing, stop := context.WithCancel(ctx)
	defer stop()
	var all []write
	written := make(chan error, 1)
	begun := time.Now()
	go func() {
		var err error
		all, err = load(writing, b.etcd, b.rate, 1024)
		written <- err
	}()
	select {
	case <-time.After(b.quiet):
	case <-ctx.Done():
		return s, errors.Join(ctx.Err(), <-written)
	}
	quiet := time.Now()
	s.outcome, err = b.take(ctx)
	stop()
	if err := errors.Join(err, <-written); err != nil {
		return s, err
	}
	for i, q := range []float64{0.5, 0.99} {
		var errs [2]error
		s.quiet[i], errs[0] = latency(all, begun, quiet, q)
		s.busy[i], errs[1] = latency(all, s.Begun, s.Ended, q)
		if err := errors.Join(errs[:]...); err != nil {
			return s, err
		}
	}
	interval := config.Default().Etcd.Backup.Interval
	s.overall = overallP99(all, quiet, max(1, int((interval-s.Ended.Sub(quiet))/b.quiet)))

	var errs [2]error
	read := s.Begun.Add(s.Held)
	s.read, errs[0] = latency(all, s.Begun, read, 0.99)
	s.rest, errs[1] = latency(all, read, s.Ended, 0.99)
	return s, errors.Join(errs[:]...)
}

func (b *bed) take(ctx context.Context) (o outcome, err error) {
	p, err := bench.Start(bench.Again(ctx, "take", b.from, b.to, filepath.Join(b.work, "spool")))
	if err != nil {
		return o, err
	}
	line, err := p.Out.ReadString('\n')
	if err := errors.Join(p.Stop(), err); err != nil {
		return o, err
	}
	return o, json.Unmarshal([]byte(line), &o)
}

// overallP99 counts the writes before a backup several times, as if the quiet period lasted until the next one.
func overallP99(all []write, backupBegan time.Time, times int) time.Duration {
	var quiet, busy []time.Duration
	for _, w := range all {
		if w.due.Before(backupBegan) {
			quiet = append(quiet, w.done.Sub(w.due))
		} else {
			busy = append(busy, w.done.Sub(w.due))
		}
	}

	both := slices.Concat(slices.Repeat(quiet, times), busy)
	slices.Sort(both)
	return bench.Quantile(both, 0.99)
}
