package history

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"google.golang.org/protobuf/proto"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/restore"
	"rekindle/agent/etcd/restore/restoretest"
	"rekindle/agent/store"
)

func TestMain(m *testing.M) {
	wal.SegmentSizeBytes = 1 << 20 // each restore allocates two
	os.Exit(m.Run())
}

// world is a store in a directory.
type world struct {
	*testing.T
	dir   string
	store *store.Dir
	start time.Time // in made-up deltas, revision n is stored n minutes after it
}

func newWorld(t *testing.T) *world {
	dir := t.TempDir()
	return &world{T: t, dir: dir, store: store.NewDir(dir), start: time.Now().Truncate(time.Second)}
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) open() *History {
	w.Helper()
	catalog, err := backup.ReadCatalog(w.Context(), w.store, "main")
	w.check(err)
	h, err := Open(w.Context(), w.store, "main", catalog.Entries)
	w.check(err)
	return h
}

func (w *world) join() { w.check(w.open().Join(w.Context(), 0)) }

func (w *world) removeDeltas() {
	for _, p := range w.open().pieces {
		if !p.isSegment() {
			w.check(w.store.Remove(w.Context(), p.key))
		}
	}
}

// snapshot stores a made-up backup at a revision.
func (w *world) snapshot(revision int) backup.Entry {
	path := filepath.Join(w.TempDir(), "db")
	w.check(restoretest.Database(path, revision-1, 10))
	entry, err := restoretest.Store(w.Context(), w.store, path)
	w.check(err)
	return entry
}

func (w *world) timeOf(revision int64) time.Time {
	return w.start.Add(time.Duration(revision) * time.Minute)
}

// madeUp returns a delta in which each revision creates a key.
func madeUp(base, last int64, value string) *delta.Delta {
	d := &delta.Delta{Header: delta.Header{Cluster: "main", UID: restoretest.UID, Generation: 3, Base: base, Last: last, Settled: true}}
	for at := base + 1; at <= last; at++ {
		kv := &mvccpb.KeyValue{Key: fmt.Append(nil, "key", at), Value: []byte(value), CreateRevision: at, ModRevision: at, Version: 1}
		d.Changes = append(d.Changes, &mvccpb.Event{Kv: kv})
	}
	return d
}

// deltas stores made-up deltas of five revisions each.
func (w *world) deltas(e backup.Entry, after, until int64, value string) {
	for base := after; base < until; base += 5 {
		d := madeUp(base, base+5, value)
		d.Taken = w.timeOf(d.Last)
		var body bytes.Buffer
		w.check(delta.Write(&body, d))
		_, err := w.store.Upload(w.Context(), e.DeltaKey(d.Base, d.Last), &body)
		w.check(err)
	}
}

// state restores a revision, and returns all that the database has.
func (w *world) state(h *History, revision int64) (map[string]*mvccpb.KeyValue, error) {
	dir := w.TempDir()
	defer os.RemoveAll(dir)
	o := restore.Options{Dir: dir + "/data", Part: dir + "/part", Name: "m", PeerURL: "http://127.0.0.1:1", Token: "t"}
	result, err := h.Restore(w.Context(), revision, o)
	if err != nil {
		return nil, err
	}
	if result.Revision != revision {
		w.Fatalf("restored revision %d, want %d", result.Revision, revision)
	}

	db, err := bbolt.Open(o.Dir+"/member/snap/db", 0, &bbolt.Options{ReadOnly: true})
	w.check(err)
	defer db.Close()
	found := map[string]*mvccpb.KeyValue{}
	return found, db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("key")).ForEach(func(_, raw []byte) error {
			kv := new(mvccpb.KeyValue)
			err := proto.Unmarshal(raw, kv)
			found[string(kv.Key)] = kv
			return err
		})
	})
}

// revisions returns those of all writes that Changes finds.
func (w *world) revisions(h *History, backward bool) (all []int64) {
	q := Query{Until: h.End(), Match: func(string) bool { return true }, Backward: backward}
	w.check(h.Changes(w.Context(), q, func(c Change) bool { all = append(all, c.Revision); return true }))
	return all
}
