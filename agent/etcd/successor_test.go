package etcd

import (
	"context"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

var mainMember = plan.Etcd{Name: "main"}

// bucket is a versioned store with one record.
type bucket struct {
	store.Records
	versions [][]byte // newest first
	down     error
}

// bucketWith returns a bucket into which the records were written in this order.
func bucketWith(records ...*Lineage) *bucket {
	b := new(bucket)
	for _, record := range records {
		data, _ := record.encode()
		b.versions = slices.Insert(b.versions, 0, data)
	}
	return b
}

func (b *bucket) Get(context.Context, string) ([]byte, store.Version, error) {
	return b.versions[0], etag(b.versions[0]), b.down
}

func (b *bucket) Put(_ context.Context, _ string, data []byte, was store.Version) (store.Version, error) {
	if was != etag(b.versions[0]) {
		return "", store.ErrConflict
	}
	b.versions = slices.Insert(b.versions, 0, data)
	return etag(data), nil
}

func (b *bucket) Earlier(context.Context, string) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		slices.Values(b.versions[1:])(func(data []byte) bool { return yield(data, nil) })
	}
}

// memberDisk has the data of one member.
type memberDisk struct {
	Disk
	found datadir.Found
}

func (d *memberDisk) Inspect(context.Context, plan.Etcd) (datadir.Found, error) { return d.found, nil }

func (d *memberDisk) Busy(context.Context, plan.Etcd) (bool, error) {
	return d.found.State == datadir.Busy, nil
}

// servingOn returns a master whose member runs.
func servingOn(t *testing.T, name string, records store.Records, generation int) (*Reconciler, *memberDisk) {
	t.Helper()
	disk := &memberDisk{found: data(datadir.Busy, "a", generation)}
	return &Reconciler{Records: records, Store: name, Instance: "i-a", Logger: silentLogger, Disk: disk,
		Reports: ReportFiles{Dir: t.TempDir()}, Successors: SuccessorFiles{Dir: t.TempDir()},
		Halt: func(context.Context, plan.Etcd) error { disk.found.State = datadir.Sound; return nil }}, disk
}

// failedOver returns the record of a cluster that has failed over from the store "old" to "new".
func failedOver(members ...string) *Lineage {
	record := in("new", cluster(1002, members...))
	record.Origin = &Origin{Store: "old", Generation: 1001}
	return record
}

func rowOf(t *testing.T, r *Reconciler) string {
	t.Helper()
	facts, _, err := r.observe(t.Context(), mainMember)
	if err != nil {
		t.Fatal(err)
	}
	return Decide(facts).Row
}

func TestOldMasterStopsWithoutItsStore(t *testing.T) {
	own := bucketWith(in("old", cluster(1, "a")))
	own.down = errDown
	old, disk := servingOn(t, "old", own, 1)
	if replaced, _ := old.HeedReplica(t.Context(), bucketWith(failedOver("b")), "new", mainMember); !replaced || disk.found.State == datadir.Busy {
		t.Fatalf("replaced: %t, and etcd is %s; want it stopped", replaced, disk.found.State)
	}

	for _, own.down = range []error{errDown, nil} {
		old.Memory = new(Memory) // after a reboot, without the replica
		if got := rowOf(t, old); got != "failed over" {
			t.Errorf("with the store's error %v: got the row %q, want failed over", own.down, got)
		}
	}

	if _, err := old.HeedReplica(t.Context(), bucketWith(failedOver("b").Fenced("old")), "new", mainMember); err != nil {
		t.Fatal(err)
	}
	if got := rowOf(t, old); got == "failed over" {
		t.Error("the note outlasts a failover back to this store")
	}
}

func TestOldMasterStopsWithoutItsDisk(t *testing.T) {
	own := bucketWith(in("old", cluster(1, "a")))
	own.down = errDown
	old, _ := servingOn(t, "old", own, 1)
	old.Successors.Dir = os.DevNull

	_, err := old.HeedReplica(t.Context(), bucketWith(failedOver("b")), "new", mainMember)
	if got := rowOf(t, old); got != "failed over" || err == nil || !strings.Contains(err.Error(), os.DevNull) {
		t.Errorf("got the row %q and %v, want failed over and the disk's error", got, err)
	}
}

func TestOnlyASuccessorStopsAMaster(t *testing.T) {
	for name, there := range map[string]*Lineage{
		"a plain replica":   in("new", cluster(1003, "b")),
		"the former home":   in("old", cluster(5, "b")),
		"another cluster":   with(in("old", cluster(2002, "b")), func(l *Lineage) { l.UID = "v" }),
		"an equal claimant": in("old", cluster(1002, "b")),
	} {
		own := bucketWith(failedOver("a"))
		own.down = errDown
		master, disk := servingOn(t, "new", own, 1002)

		replaced, _ := master.HeedReplica(t.Context(), bucketWith(there), "old", mainMember)
		if got := rowOf(t, master); replaced || disk.found.State != datadir.Busy || got != "start unknown" {
			t.Errorf("%s: replaced: %t, etcd is %s, at the row %q; want it to go on", name, replaced, disk.found.State, got)
		}
	}
}

func TestNoteBecomesTheFence(t *testing.T) {
	for want, there := range map[string]*Lineage{"new": failedOver("b"), "third": failedOver("b").Fenced("third")} {
		own, replica := bucketWith(in("old", cluster(1, "a"))), bucketWith(there)
		old, _ := servingOn(t, "old", own, 1)
		for _, down := range []*bucket{own, replica} {
			down.down = errDown
			if replaced, err := old.HeedReplica(t.Context(), replica, "new", mainMember); !replaced {
				t.Errorf("the cluster runs on %s, and the old master goes on: %v", want, err)
			}
			down.down = nil
		}

		if got, err := old.Lineage(t.Context(), "main"); err != nil || got.MovedTo != want {
			t.Errorf("got %+v, %v; want a fence that names %s", got, err, want)
		}
	}
}
