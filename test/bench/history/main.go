// Command history times `rekindle history` for one object, in a store with 100 writes a second. Six in ten go to 500 Leases, and the
// others to 20,000 pods. Values are short, because the command reads only the indexes. The last quarter of an hour is not joined yet.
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
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/history"
	"rekindle/agent/store"
	"rekindle/test/bench"
	"rekindle/test/bench/s3server"
	"rekindle/test/fake/s3"
)

const (
	deltaEvery     = 2 * time.Second
	writesPerDelta = 200
	backupEvery    = 15 * time.Minute
)

func main() { bench.Main("history", run, nil) }

func run(ctx context.Context, args []string) (err error) {
	flags := pflag.NewFlagSet("history", pflag.ExitOnError)
	binary := flags.String("binary", "../bin/rekindle", "the rekindle binary")
	span := flags.Duration("span", 24*time.Hour, "of the history")
	latency := flags.Duration("latency", 30*time.Millisecond, "added to each request to S3, as from a laptop")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *binary, err = filepath.Abs(*binary); err != nil { // the S3 server changes the working directory
		return err
	}
	dir, err := os.MkdirTemp("", "rekindle-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	server, err := s3.Start(ctx, s3.Options{Dir: dir, Region: s3server.Region, Root: s3server.Key})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	if err := s3server.CreateBucket(ctx, server.URL()); err != nil {
		return err
	}

	backups, start := int(*span/backupEvery), time.Now().Add(-*span)
	w := newWriter(s3server.Store(server.URL()), start)
	for n := range backups {
		if err := w.afterBackup(ctx, n < backups-1); err != nil {
			return err
		}
	}
	server.Faults().Add(s3.Fault{Do: s3.Latency(*latency)})
	return measure(ctx, *binary, server.URL(), backups)
}

// writer makes up a history, in which one Deployment changes after each backup.
type writer struct {
	blobs        store.Blobs
	random       *rand.Rand
	leases, pods [][]byte
	revision     int64
	now          time.Time
}

func newWriter(blobs store.Blobs, start time.Time) *writer {
	w := &writer{blobs: blobs, random: rand.New(rand.NewPCG(1, 0)), revision: 1, now: start}
	for range 500 {
		w.leases = append(w.leases, fmt.Appendf(nil, "/registry/leases/kube-node-lease/i-%017x", w.random.Uint64()))
	}
	for i := range 20_000 {
		w.pods = append(w.pods, fmt.Appendf(nil, "/registry/pods/team-%d/service-%d-%x", i%100, i%2000, w.random.Uint64()))
	}
	return w
}

func (w *writer) afterBackup(ctx context.Context, joined bool) error {
	entry := backup.Entry{Cluster: "main", ID: backup.ID(1, w.now, w.revision)}
	segments := &history.Writer{Blobs: w.blobs, Cluster: entry.Cluster, Backup: entry.ID}
	add := segments.Add
	if !joined {
		add = func(ctx context.Context, d *delta.Delta) error {
			var body bytes.Buffer
			errWrite := delta.Write(&body, d)
			_, err := w.blobs.Upload(ctx, entry.DeltaKey(d.Base, d.Last), &body)
			return errors.Join(errWrite, err)
		}
	}

	for n := range backupEvery / deltaEvery {
		d := w.next()
		if n == 0 {
			d.Changes[0].Kv.Key = []byte("/registry/deployments/shop/web")
		}
		if err := add(ctx, d); err != nil {
			return err
		}
	}
	return segments.Flush(ctx)
}

func (w *writer) next() *delta.Delta {
	w.now = w.now.Add(deltaEvery)
	d := &delta.Delta{Header: delta.Header{Cluster: "main", UID: "u", Generation: 1, Base: w.revision, Last: w.revision + writesPerDelta, Taken: w.now,
		Settled: true}}
	for range writesPerDelta {
		keys := w.pods
		if w.random.IntN(10) < 6 {
			keys = w.leases
		}
		w.revision++
		kv := &mvccpb.KeyValue{Key: keys[w.random.IntN(len(keys))], Value: []byte("v"), CreateRevision: 1, ModRevision: w.revision, Version: 2}
		d.Changes = append(d.Changes, &mvccpb.Event{Kv: kv})
	}
	return d
}

func measure(ctx context.Context, binary, url string, want int) error {
	command := exec.CommandContext(ctx, binary, "history", "deploy/web", "-n", "shop", "s3://"+s3server.Bucket+"/"+s3server.Prefix,
		"--endpoint", url, "--path-style", "--region", s3server.Region)
	command.Env = []string{"AWS_ACCESS_KEY_ID=" + s3server.Key.ID, "AWS_SECRET_ACCESS_KEY=" + s3server.Key.Secret, "AWS_EC2_METADATA_DISABLED=true"}
	var out strings.Builder
	command.Stdout, command.Stderr = &out, &out
	start := time.Now()
	if err := command.Start(); err != nil {
		return err
	}

	var peak int64
	for tick := time.Tick(10 * time.Millisecond); ; <-tick {
		size, err := bench.Memory(command.Process.Pid, bench.Peak)
		if err != nil { // it has exited
			break
		}
		peak = size
	}
	if err := command.Wait(); err != nil || strings.Count(out.String(), "deployments/web") != want {
		return errors.Join(err, fmt.Errorf("want %d writes in:\n%s", want, &out))
	}
	bench.Print("history_one_object", time.Since(start).Seconds(), "s")
	bench.Print("history_memory", float64(peak>>20), "MiB")
	return nil
}
