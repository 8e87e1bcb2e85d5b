package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"

	"rekindle/agent/etcd/backup"
	"rekindle/test/bench"
	"rekindle/test/bench/s3server"
)

// sample is one run of one command.
type sample struct {
	took, cpu time.Duration // cpu: user and system
	outcome   outcome       // set only for rekindle's commands
}

func benchmark(ctx context.Context, s setup) (err error) {
	if err := errors.Join(os.RemoveAll(s.work), os.MkdirAll(s.work, 0o755)); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.work)) }()
	url, stop, err := s3server.Start(ctx, filepath.Join(s.cache, "s3"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	entry, err := prepare(ctx, s, url)
	if err != nil {
		return err
	}
	c := &comparison{setup: s, url: url, entry: entry}
	for i := range s.runs {
		if err := c.once(ctx, i == 0, i == s.runs-1); err != nil {
			return err
		}
	}
	c.report()
	return nil
}

type comparison struct {
	setup
	url   string
	entry backup.Entry

	ours, download, etcdutl, imports []sample
}

// once runs each restore method once, syncing the disk first. If compare is set, it checks that the results match.
func (c *comparison) once(ctx context.Context, compare, profile bool) error {
	entry, err := json.Marshal(c.entry)
	if err != nil {
		return err
	}
	path := c.profile
	if !profile {
		path = ""
	}
	mine, file, theirs := filepath.Join(c.work, "ours"), filepath.Join(c.work, plain), filepath.Join(c.work, "theirs")
	one, err := measure(bench.Again(ctx, "ours", c.url, mine, string(entry), path))
	if err != nil {
		return fmt.Errorf("rekindle: %w", err)
	}
	two, err := measure(bench.Again(ctx, "download", c.url, file))
	if err != nil {
		return fmt.Errorf("download: %w", err)
	}
	// No sync here: an operator runs etcdutl right away, while the download is still being flushed.
	three, err := timed(bench.Again(ctx, "etcdutl", file, theirs))
	if err != nil {
		return fmt.Errorf("etcdutl: %w", err)
	}
	c.ours, c.download, c.etcdutl = append(c.ours, one), append(c.download, two), append(c.etcdutl, three)
	if compare {
		if err := same(mine, theirs); err != nil {
			return err
		}
	}
	if err := errors.Join(os.RemoveAll(mine), os.Remove(file), os.RemoveAll(theirs), os.Mkdir(mine, 0o755)); err != nil {
		return err
	}

	four, err := measure(bench.Again(ctx, "import", c.url, mine))
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	c.imports = append(c.imports, four)
	return os.RemoveAll(mine)
}

func measure(cmd *exec.Cmd) (sample, error) {
	syscall.Sync()
	return timed(cmd)
}

func timed(cmd *exec.Cmd) (s sample, err error) {
	start := time.Now()
	out, err := cmd.Output()
	s.took = time.Since(start)
	if err != nil {
		return s, err
	}
	s.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	if len(out) > 0 {
		err = json.Unmarshal(out, &s.outcome)
	}
	return s, err
}

// same compares the keys of two data directories, as `etcdutl hashkv` does.
func same(a, b string) error {
	one, err := hash(a)
	if err != nil {
		return err
	}
	two, err := hash(b)
	if err != nil {
		return err
	}
	if one != two {
		return fmt.Errorf("hashkv: %+v restored by rekindle, %+v by etcdutl", one, two)
	}
	return nil
}

func hash(dir string) (mvcc.KeyValueHash, error) {
	be := backend.NewDefaultBackend(zap.NewNop(), filepath.Join(dir, "member", "snap", "db"))
	kv := mvcc.NewStore(zap.NewNop(), be, nil, mvcc.StoreConfig{})
	h, _, err := mvcc.NewHashStorage(zap.NewNop(), kv).HashByRev(0)
	return h, errors.Join(err, kv.Close(), be.Close())
}

func (c *comparison) report() {
	took := func(s sample) float64 { return s.took.Seconds() }
	cpu := func(s sample) float64 { return s.cpu.Seconds() }
	var pair []sample
	for i := range c.download {
		pair = append(pair, sample{took: c.download[i].took + c.etcdutl[i].took, cpu: c.download[i].cpu + c.etcdutl[i].cpu})
	}
	bench.Print("restore_seconds", bench.Median(c.ours, took), "s")
	bench.Print("restore_download_seconds", bench.Median(c.download, took), "s")
	bench.Print("restore_etcdutl_seconds", bench.Median(c.etcdutl, took), "s")
	bench.Print("restore_ratio_vs_etcdutl", bench.Median(c.ours, took)/bench.Median(pair, took), "ratio")
	bench.Print("restore_cpu_seconds", bench.Median(c.ours, cpu), "s")
	bench.Print("restore_etcdutl_cpu_seconds", bench.Median(pair, cpu), "s")
	mib := func(of func(sample) int64) float64 {
		return bench.Median(c.ours, func(s sample) float64 { return float64(of(s)) / (1 << 20) })
	}
	// Peak RssAnon. It excludes the page cache, and so the mapped database.
	bench.Print("restore_peak_rss_mb", mib(func(s sample) int64 { return s.outcome.Anon }), "MiB")
	bench.Print("restore_peak_rss_with_mapped_db_mb", mib(func(s sample) int64 { return s.outcome.All }), "MiB")
	bench.Print("restore_db_mib", mib(func(s sample) int64 { return s.outcome.Result.Bytes }), "MiB")
	bench.Print("restore_fetched_mib", mib(func(s sample) int64 { return s.outcome.Result.Fetched }), "MiB")
	bench.Print("import_seconds", bench.Median(c.imports, took), "s")
	bench.Print("import_ratio_vs_etcdutl", bench.Median(c.imports, took)/bench.Median(pair, took), "ratio")
	bench.Print("import_peak_rss_mb", bench.Median(c.imports, func(s sample) float64 { return float64(s.outcome.Anon) / (1 << 20) }), "MiB")
	bench.Print("restore_keys", float64(c.ours[0].outcome.Result.Keys), "keys")
	for _, span := range []struct {
		name string
		of   func(sample) time.Duration
	}{
		{"fetch", func(s sample) time.Duration { return s.outcome.Result.Took.Fetch }},
		{"rewrite", func(s sample) time.Duration { return s.outcome.Result.Took.Rewrite }},
		{"verify", func(s sample) time.Duration { return s.outcome.Result.Took.Verify }},
		{"sync", func(s sample) time.Duration { return s.outcome.Result.Took.Sync }}, // overlaps with verify
	} {
		bench.Print("restore_"+span.name+"_seconds", bench.Median(c.ours, func(s sample) float64 { return span.of(s).Seconds() }), "s")
	}
}
