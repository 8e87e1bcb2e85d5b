package backup

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"rekindle/internal/stall"
)

// If the disk fills up despite the space check, the error is ENOSPC.
func TestSpoolFull(t *testing.T) {
	file, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	s := &spool{File: file}
	_, timer := stall.Start(t.Context(), time.Minute, io.ErrNoProgress)
	defer timer.Stop()
	err = s.fill(t.Context(), bytes.NewReader(sample(t)), 1<<40, timer, func() error { return nil })
	if !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("error %v", err)
	}
}

// Corruption of the spool file is detected by comparing it with what etcd sent.
func TestSpoolChanged(t *testing.T) {
	raw := sample(t)
	s, err := newSpool(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	_, timer := stall.Start(t.Context(), time.Minute, io.ErrNoProgress)
	defer timer.Stop()
	if err := s.fill(t.Context(), bytes.NewReader(raw), 1<<40, timer, func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	if chunks, err := s.compress(t.Context(), io.Discard, 2, unlimited); err != nil || len(chunks) != len(s.blake3) {
		t.Fatalf("%d chunks, %v", len(chunks), err)
	}
	if _, err := s.WriteAt([]byte{raw[ChunkSize+9] ^ 1}, ChunkSize+9); err != nil {
		t.Fatal(err)
	}
	if _, err := s.compress(t.Context(), io.Discard, 2, unlimited); err == nil || !strings.Contains(err.Error(), "the disk returned corrupt data") {
		t.Errorf("error %v", err)
	}
}

// Spool files left by a killed process are removed. Other files stay.
func TestSweep(t *testing.T) {
	s := newStore(t)
	o := options(t, replay(sample(t)), s)
	if err := os.MkdirAll(o.SpoolDir, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"etcd-snapshot-123.spool", "other.db"} {
		if err := os.WriteFile(filepath.Join(o.SpoolDir, name), []byte("left"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, _, err := taker(t, o).Take(t.Context()); err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(filepath.Join(o.SpoolDir, "*"))
	if err != nil || !slices.Equal(left, []string{filepath.Join(o.SpoolDir, "other.db")}) {
		t.Errorf("left: %v, %v", left, err)
	}
}

// The reported revision is the one etcd would start at, including compactions. A torn or non-etcd database is an error.
func TestInspect(t *testing.T) {
	rev := func(main int64) []byte { return mvcc.RevToBytes(mvcc.Revision{Main: main}, mvcc.NewRevBytes()) }
	member := func(b *bolt.Bucket) error { return b.Put([]byte("1"), []byte(`{"id":1}`)) }
	for name, c := range map[string]struct {
		write   func(meta, keys, members *bolt.Bucket) error
		want    contents
		problem string
	}{
		"fresh": {func(_, _, members *bolt.Bucket) error { return member(members) }, contents{revision: 1, voters: 1}, ""},
		"promoted by etcd 3.5.15": {func(_, _, members *bolt.Bucket) error {
			return errors.Join(members.Put([]byte("2"), []byte(`{"id":2,"isLearner":true}`)), members.Put([]byte("3"), []byte(`{"id":3,"isLearner":true}`)))
		}, contents{revision: 1, voters: 2}, ""},
		"compacted": {func(meta, keys, members *bolt.Bucket) error {
			return errors.Join(meta.Put(schema.FinishedCompactKeyName, rev(50)), meta.Put(schema.ScheduledCompactKeyName, rev(60)), keys.Put(rev(40), nil))
		}, contents{revision: 60, compact: 60, keys: 1}, ""},
		"keys": {func(meta, keys, members *bolt.Bucket) error {
			return errors.Join(meta.Put(schema.MetaStorageVersionName, []byte("3.6.0")), keys.Put(rev(70), nil), keys.Put(append(rev(71), 't'), nil))
		}, contents{revision: 71, keys: 2, storage: "3.6.0"}, ""},
		"no revision": {func(_, keys, _ *bolt.Bucket) error { return keys.Put([]byte("odd"), nil) }, contents{}, "torn"},
		"out of order": {func(_, keys, _ *bolt.Bucket) error {
			return errors.Join(keys.Put(rev(7), nil), keys.Put(append(rev(7), 't'), nil))
		}, contents{}, "out of order"},
		"no member": {func(_, _, members *bolt.Bucket) error { return members.Put([]byte("1"), []byte("{")) }, contents{}, "member 1"},
	} {
		path := filepath.Join(t.TempDir(), "db")
		writeDatabase(t, path, c.write)
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		got, err := inspect(file)
		if c.problem == "" && (err != nil || got != c.want) || c.problem != "" && (err == nil || !strings.Contains(err.Error(), c.problem)) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
		_ = file.Close()
	}
}

func writeDatabase(t *testing.T, path string, write func(meta, keys, members *bolt.Bucket) error) {
	t.Helper()
	db, err := bolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Update(func(tx *bolt.Tx) error {
		var made []*bolt.Bucket
		for _, name := range [][]byte{schema.Meta.Name(), schema.Key.Name(), schema.Members.Name()} {
			bucket, err := tx.CreateBucket(name)
			if err != nil {
				return err
			}
			made = append(made, bucket)
		}
		return write(made[0], made[1], made[2])
	}); err != nil {
		t.Fatal(err)
	}
}
