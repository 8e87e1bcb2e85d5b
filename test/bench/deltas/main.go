// Command deltas compares a restore with the most deltas that the schedule lets accrue, and one without, at several rates of writes.
//
// It prints a line for each number, `name value unit`.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"rekindle/agent/config"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/restore"
	"rekindle/agent/etcd/restore/restoretest"
	"rekindle/agent/store"
	"rekindle/test/bench"
	"rekindle/test/bench/s3server"
	"rekindle/test/fake/s3"
)

// valueSize is between that of a Lease and that of a pod.
const valueSize = 1024

func main() { bench.Main("deltas", run, nil) }

func run(ctx context.Context, args []string) (err error) {
	flags := pflag.NewFlagSet("deltas", pflag.ExitOnError)
	mib := flags.Int("size", 200, "of the database, in MiB")
	rates := flags.Int64Slice("rates", []int64{10, 100, 300}, "writes a second")
	latency := flags.Duration("latency", 20*time.Millisecond, "added to each request to S3")
	if err := flags.Parse(args); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "rekindle-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	c := comparison{dir: dir, latency: *latency}
	if c.server, err = s3.Start(ctx, s3.Options{Dir: filepath.Join(dir, "s3"), Region: s3server.Region, Root: s3server.Key}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.server.Close()) }()
	c.store = s3server.Store(c.server.URL())
	db := filepath.Join(dir, "db")
	if err := errors.Join(s3server.CreateBucket(ctx, c.server.URL()), restoretest.Database(db, *mib*512, 1700)); err != nil {
		return err
	}

	entry, err := restoretest.Store(ctx, c.store, db)
	if err != nil {
		return err
	}
	return c.run(ctx, entry, *rates)
}

type comparison struct {
	server  *s3.Server
	store   store.Store
	dir     string
	latency time.Duration
}

func (c comparison) run(ctx context.Context, entry backup.Entry, rates []int64) error {
	without, err := c.restore(ctx, entry)
	if err != nil {
		return err
	}
	bench.Print("deltas_none", without, "s")

	settings := config.Default().Etcd.Backup
	for _, rate := range rates {
		entry.Deltas, err = c.write(ctx, entry, int64(settings.Interval/settings.Deltas), rate*int64(settings.Deltas.Seconds()))
		if err != nil {
			return err
		}
		with, err := c.restore(ctx, entry)
		if err != nil {
			return err
		}

		name := fmt.Sprintf("deltas_at_%d", rate)
		bench.Print(name+"_longer", with-without, "s")
		bench.Print(name+"_ratio", with/without, "ratio")
	}
	return nil
}

// write stores a backup's deltas. A quarter of each value does not compress.
func (c comparison) write(ctx context.Context, e backup.Entry, count, writes int64) (all []backup.DeltaEntry, err error) {
	random := rand.NewChaCha8([32]byte{})
	for n := range count {
		base := e.Revision + n*writes
		d := &delta.Delta{Header: delta.Header{Cluster: e.Cluster, UID: restoretest.UID, Generation: e.Generation, Base: base, Last: base + writes}}
		for revision := base + 1; revision <= d.Last; revision++ {
			kv := &mvccpb.KeyValue{Key: fmt.Appendf(nil, "/registry/pods/shop/%d", revision), Value: make([]byte, valueSize),
				CreateRevision: revision, ModRevision: revision, Version: 1}
			_, _ = random.Read(kv.Value[:valueSize/4]) // never an error
			d.Changes = append(d.Changes, &mvccpb.Event{Kv: kv})
		}

		var body bytes.Buffer
		if err := delta.Write(&body, d); err != nil {
			return nil, err
		}
		all = append(all, backup.DeltaEntry{Key: e.DeltaKey(d.Base, d.Last), Base: d.Base, Last: d.Last, Stored: int64(body.Len())})
		if _, err := c.store.Upload(ctx, all[n].Key, &body); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// restore returns the median of three restores, in seconds.
func (c comparison) restore(ctx context.Context, e backup.Entry) (float64, error) {
	slow := c.server.Faults().Add(s3.Fault{Do: s3.Latency(c.latency)})
	defer slow.Remove()
	to := filepath.Join(c.dir, "data")
	o := restore.Options{Backup: e, Dir: to, Part: to + ".part", Name: "a", PeerURL: "http://127.0.0.1:2380", Token: "t", Bump: restore.Bump}

	var times []time.Duration
	for range 3 {
		start := time.Now()
		result, err := restore.Restore(ctx, c.store, o)
		times = append(times, time.Since(start))
		if err = errors.Join(err, os.RemoveAll(to)); err != nil {
			return 0, err
		}
		if result.Reached != e.Reaches() {
			return 0, fmt.Errorf("restored revision %d, want %d: %q", result.Reached, e.Reaches(), result.Warnings)
		}
	}
	return bench.Median(times, time.Duration.Seconds), nil
}
