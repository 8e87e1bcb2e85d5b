package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/config"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/etcd/restore"
	"rekindle/internal/needs"
)

func (w *world) followers() []*etcdtest.Member {
	leader := w.cluster.Leader(w.t)
	return slices.DeleteFunc(slices.Clone(w.cluster.Members), func(m *etcdtest.Member) bool { return m == leader })
}

// impatient runs a Maintainer that soon stands in for the leader's.
func (w *world) impatient(m *etcdtest.Member, c config.EtcdBackup) *node {
	maintainer := w.carer(m, c)
	maintainer.tuning.late = 10 * time.Millisecond
	return w.run(m, maintainer)
}

// backedUpOnce leaves a backup in the store, and no agent running.
func (w *world) backedUpOnce() {
	w.t.Helper()
	if err := w.carer(w.cluster.Leader(w.t), rarely()).MakeUp(w.t.Context(), w.put("before")); err != nil {
		w.t.Fatal(err)
	}
}

// restores fails the test unless the store has one backup, whose restore reaches a revision without a warning.
func (w *world) restores(revision int64) {
	w.t.Helper()
	all, dir := w.complete(), w.t.TempDir()
	if len(all) != 1 {
		w.t.Fatalf("%d full backups, want 1", len(all))
	}
	result, err := restore.Restore(w.t.Context(), w.store.Dir, restore.Options{
		Backup: all[0], Dir: dir + "/data", Part: dir + "/part", Name: "m", PeerURL: "http://127.0.0.1:1", Token: "t",
	})
	if err != nil || result.Reached != revision || len(result.Warnings) > 0 {
		w.t.Errorf("restored revision %d, with %v and %v; want %d", result.Reached, result.Warnings, err, revision)
	}
}

// A client writes all the time, with the default settings and intervals. The leader's agent ends, and later one follower's too.
func TestTheStoreLacksAtMostAMinute(t *testing.T) {
	if testing.Short() {
		t.Skip("takes 100 s")
	}
	w := newWorld(t, 3, etcdtest.Options{})
	for _, m := range w.cluster.Members {
		c := w.carer(m, config.Default().Etcd.Backup)
		c.tuning = tuning{}
		w.run(m, c)
	}
	w.covered(w.put("before"))

	type write struct {
		revision int64
		at       time.Time
	}
	var lacking []write
	var oldest time.Duration
	for _, down := range []*etcdtest.Member{w.cluster.Leader(t), w.followers()[0]} {
		w.nodes[down.Name].stop()
		for end := time.Now().Add(45 * time.Second); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
			stored := w.complete()[0].Reaches()
			lacking = append(lacking, write{w.put("meanwhile"), time.Now()})
			lacking = slices.DeleteFunc(lacking, func(each write) bool { return each.revision <= stored })
			oldest = max(oldest, time.Since(lacking[0].at))
		}
	}

	t.Logf("measured: the oldest write that the store lacked was %s old", oldest.Round(time.Second))
	if oldest > time.Minute || len(w.complete()) != 1 {
		t.Errorf("the store lacked a write for %s, and has %d full backups; want at most a minute, and 1", oldest, len(w.complete()))
	}
	w.end()
}

// The leader's deltas are so slow that both followers stand in, so three members store the same revisions.
func TestMembersMayStoreAtOnce(t *testing.T) {
	needs.Time(t)
	w := newWorld(t, 3, etcdtest.Options{})
	w.backedUpOnce()
	slow := rarely()
	slow.Deltas = time.Second
	w.start(w.cluster.Leader(t), slow)
	for _, m := range w.followers() {
		w.impatient(m, rarely())
	}

	w.until("deltas that overlap", func() bool {
		w.put("meanwhile")
		deltas, overlaps := w.complete()[0].Deltas, 0
		for i := 1; i < len(deltas); i++ {
			if deltas[i].Base < deltas[i-1].Last {
				overlaps++
			}
		}
		return overlaps >= 3
	})
	last := w.put("last")
	w.covered(last)
	w.end()
	w.restores(last)
}

func TestFollowersStoreNothingWhileTheLeaderDoes(t *testing.T) {
	w := newWorld(t, 3, etcdtest.Options{})
	w.start(w.cluster.Leader(t), rarely())
	follower := w.carer(w.followers()[0], rarely())
	own := &faulty{Dir: w.store.Dir}
	follower.Store = own
	for range 5 {
		revision := w.put("stored by the leader")
		w.covered(revision)
		if err := follower.MakeUp(t.Context(), revision); err != nil || own.writes.Load() > 0 {
			t.Fatalf("got %v and %d writes to the store, want none", err, own.writes.Load())
		}
	}
	w.end()
}

// A store that fails is no reason for a full backup. A gap is, but its attempts are a minute apart.
func TestStandInTakesAFullBackupOnlyForAGap(t *testing.T) {
	needs.Time(t)
	w := newWorld(t, 3, etcdtest.Options{})
	w.backedUpOnce()
	var snapshots, deltas atomic.Int64
	w.store.before(func(_ context.Context, key string) error {
		if isSnapshot(key) {
			snapshots.Add(1)
		} else {
			deltas.Add(1)
		}
		return errAway
	})
	w.put("not stored")
	n := w.impatient(w.followers()[0], rarely())
	w.until("several attempts", func() bool { return deltas.Load() >= 3 })
	n.stop()
	if snapshots.Load() > 0 {
		t.Errorf("%d full backups without a gap, want none", snapshots.Load())
	}

	w.put("compacted")
	last := w.put("last")
	if _, err := w.client.Compact(t.Context(), last, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	n = w.impatient(w.followers()[0], rarely())
	w.until("an attempt", func() bool { return snapshots.Load() > 0 })
	reads := w.store.gets.Load()
	w.until("more rounds", func() bool { return w.store.gets.Load() > reads+100 })
	n.stop()
	if snapshots.Load() != 1 {
		t.Errorf("%d attempts at a full backup, want 1", snapshots.Load())
	}

	w.store.before(nil)
	w.impatient(w.followers()[0], rarely())
	w.covered(last)
	w.covered(w.put("after the gap"))
	w.end()
}

// The other members have ended first.
func TestMakeUpNeedsNoQuorum(t *testing.T) {
	needs.Time(t)
	w := newWorld(t, 3, etcdtest.Options{})
	w.backedUpOnce()
	last := w.followers()[0]
	c := w.carer(last, rarely())
	if err := c.MakeUp(t.Context(), w.put("in a delta, with which the next is compared")); err != nil {
		t.Fatal(err)
	}
	answer, err := last.Client(t).Put(t.Context(), "key", "last")
	if err != nil {
		t.Fatal(err)
	}
	var ending sync.WaitGroup
	for _, m := range w.cluster.Members {
		if m != last {
			ending.Go(m.Kill)
		}
	}
	ending.Wait()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := c.MakeUp(ctx, answer.Header.Revision); err != nil {
		t.Fatal(err)
	}
	w.restores(answer.Header.Revision)
}

// The lineage moves on while the member uploads.
func TestMakeUpIsFenced(t *testing.T) {
	w := newWorld(t, 1, etcdtest.Options{})
	w.backedUpOnce()
	var once sync.Once
	w.store.before(func(context.Context, string) (err error) {
		once.Do(func() { w.record(2); err = errAway })
		return err
	})

	revision := w.put("of the old generation")
	err := w.carer(w.cluster.Members[0], rarely()).MakeUp(t.Context(), revision)
	if !errors.Is(err, delta.ErrFenced) || w.complete()[0].Reaches() >= revision {
		t.Errorf("got %v and %+v, want the write to be refused", err, w.complete())
	}
}

// Neither the leader's agent nor the deputy's is running.
func TestTheLastAgentKeepsTheSchedule(t *testing.T) {
	needs.Time(t)
	w := newWorld(t, 3, etcdtest.Options{})
	w.backedUpOnce()
	c := rarely()
	c.Interval, c.NoDeltas = time.Second, true
	w.impatient(slices.MaxFunc(w.followers(), func(a, b *etcdtest.Member) int { return cmp.Compare(a.ID(), b.ID()) }), c)

	for n := range 2 {
		w.covered(w.put(fmt.Sprint("before backup ", n)))
	}
	if latest := backup.Latest(w.complete(), 1); len(latest.Deltas) > 0 {
		t.Errorf("%s has deltas, although there should be none", latest.ID)
	}
	w.end()
}

// Without deltas an ending member needs a full backup. It has only seconds, so a failure begins no pause.
func TestMakeUpRepeatsAFailedBackupAtOnce(t *testing.T) {
	w := newWorld(t, 1, etcdtest.Options{})
	c := rarely()
	c.NoDeltas = true
	ending, revision := w.carer(w.cluster.Members[0], c), w.put("last")

	w.store.before(func(context.Context, string) error { return errAway })
	if err := ending.MakeUp(t.Context(), revision); err == nil {
		t.Fatal("got no error while the store refuses writes")
	}
	w.store.before(func(context.Context, string) error { return nil })
	if err := ending.MakeUp(t.Context(), revision); err != nil {
		t.Fatal(err)
	}
	w.restores(revision)
}
