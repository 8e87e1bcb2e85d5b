package restore

import (
	"bytes"
	"runtime"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/restore/restoretest"
	"rekindle/agent/store"
)

// The versions of one large object take almost no room in the store. That must not make a restore hold all of them in memory.
func TestDeltasThatCompressWell(t *testing.T) {
	const deltas, each = 48, 1 << 20
	blobs, file := store.NewDir(t.TempDir()), t.TempDir()+"/db"
	if err := restoretest.Database(file, 10, 100); err != nil {
		t.Fatal(err)
	}
	base, err := restoretest.Store(deadline(t), blobs, file)
	if err != nil {
		t.Fatal(err)
	}

	value := bytes.Repeat([]byte("same"), each/4)
	for n := range int64(deltas) {
		at := base.Revision + n + 1
		version := &mvccpb.KeyValue{Key: []byte("/large"), Value: value, CreateRevision: base.Revision + 1, ModRevision: at, Version: n + 1}
		put(t, blobs, base, at-1, at, []*mvccpb.Event{{Kv: version}}, nil)
	}
	listed, err := backup.List(deadline(t), blobs, "main")
	if err != nil {
		t.Fatal(err)
	}

	b, before, most := newBuild(order(t, listed[0])), liveHeap(), int64(0)
	b.step = func(what string) error {
		if what == "replay delta" {
			most = max(most, liveHeap()-before)
		}
		return nil
	}
	got, err := b.restore(deadline(t), blobs)

	if want := base.Revision + deltas; err != nil || got.Reached != want {
		t.Fatalf("the restore reached revision %d, %v; want %d", got.Reached, err, want)
	}
	if limit := int64(deltas * each); most > limit { // its buffers take up to 20 MiB, and all deltas at once over 100
		t.Errorf("the restore held %d MiB, want at most %d", most>>20, limit>>20)
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
