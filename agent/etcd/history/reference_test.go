package history

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/etcd/restore"
)

// reference is a real etcd, with what it has answered at each revision.
type reference struct {
	*world
	client  *clientv3.Client
	random  *rand.Rand
	answers map[int64]map[string]*mvccpb.KeyValue
}

// Three generations have three backups each. Each generation is a rollback to a random revision, which etcd itself must then serve.
func TestAnyRevisionIsWhatEtcdAnswered(t *testing.T) {
	writes, samples := 250, 1000
	if testing.Short() {
		writes, samples = 20, 30
	}
	member := etcdtest.Start(t, 1, etcdtest.Options{}).Members[0]
	r := &reference{world: newWorld(t), client: member.Client(t), random: rand.New(rand.NewPCG(56, 0)), answers: map[int64]map[string]*mvccpb.KeyValue{}}

	for generation := 1; generation <= 3; generation++ {
		r.backUpAndWrite(generation, writes)
		thinned := r.backUpAndWrite(generation, writes)
		r.join()
		r.removeDeltas()
		r.check(r.store.Remove(t.Context(), thinned.ManifestKey()))
		r.backUpAndWrite(generation, writes)

		h, target := r.open(), r.pick(1)[0]
		member.Stop()
		r.check(os.RemoveAll(member.DataDir))
		_, err := h.Restore(t.Context(), target, restore.Options{
			Dir: member.DataDir, Part: member.DataDir + ".part", Name: member.Name, PeerURL: member.PeerURL, Token: fmt.Sprint(generation),
			Bump: restore.Bump + uint64(h.End()-target),
		})
		r.check(err)
		member.Begin(t)
		r.client = member.Client(t)
		_, served := r.ask()
		r.compare(target, served)
	}

	h := r.open()
	for _, revision := range r.pick(samples) {
		got, err := r.state(h, revision)
		r.check(err)
		r.compare(revision, got)
	}
	if gaps, err := h.Gaps(t.Context(), h.Begin(), h.End()); err != nil || len(gaps) != 2 || !gaps[0].Restored || len(h.Damaged) > 0 {
		t.Errorf("gaps %v, damaged %v, error %v; want only two restores", gaps, h.Damaged, err)
	}
	t.Logf("measured: %d of %d revisions are equal to etcd's answers", samples, len(r.answers))
}

func (r *reference) pick(n int) []int64 {
	all := slices.Sorted(maps.Keys(r.answers))
	r.random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all[:n]
}

func (r *reference) compare(revision int64, got map[string]*mvccpb.KeyValue) {
	r.Helper()
	if diff := cmp.Diff(r.answers[revision], got, cmp.Comparer(proto.Equal)); diff != "" {
		r.Fatalf("revision %d (-etcd +history):\n%s", revision, diff)
	}
}

func (r *reference) ask() (int64, map[string]*mvccpb.KeyValue) {
	answer, err := r.client.Get(r.Context(), "key", clientv3.WithPrefix())
	r.check(err)
	all := map[string]*mvccpb.KeyValue{}
	for _, kv := range answer.Kvs {
		all[string(kv.Key)] = kv
	}
	return answer.Header.Revision, all
}

// backUpAndWrite takes a backup, stores random writes as its deltas, and compacts etcd.
func (r *reference) backUpAndWrite(generation, writes int) backup.Entry {
	var streams sync.WaitGroup
	defer streams.Wait()
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Minute)
	defer cancel()
	taker, err := backup.NewTaker(backup.Options{
		Etcd: r.client, Blobs: r.store, Records: r.store, Cluster: "main", UID: "u", Generation: generation, Member: "m", SpoolDir: r.TempDir(),
		Fence: func(context.Context) error { return nil },
	})
	r.check(err)
	entry, manifest, err := taker.Take(ctx)
	r.check(err)
	stream := &delta.Stream{Client: r.client, Blobs: r.store, Options: delta.Options{Interval: 50 * time.Millisecond}}
	streams.Go(func() { r.Log(stream.Run(ctx, entry, manifest)) })

	lease, err := r.client.Grant(ctx, 3600)
	r.check(err)
	last := entry.Revision
	for range writes {
		_, err := r.client.Do(ctx, r.operation(lease.ID))
		r.check(err)
		revision, keys := r.ask()
		last, r.answers[revision] = revision, keys
	}

	for tick := time.Tick(50 * time.Millisecond); r.open().End() < last; <-tick {
		r.check(ctx.Err())
	}
	_, err = r.client.Compact(ctx, last-r.random.Int64N(5), clientv3.WithCompactPhysical())
	r.check(err)
	return entry
}

func (r *reference) operation(lease clientv3.LeaseID) clientv3.Op {
	key, value := fmt.Sprint("key", r.random.IntN(30)), fmt.Sprint(r.random.Int())
	switch r.random.IntN(6) {
	case 0:
		return clientv3.OpDelete(key, clientv3.WithPrefix())
	case 1:
		return clientv3.OpTxn(nil, []clientv3.Op{clientv3.OpDelete(key), clientv3.OpPut(key+"x", value)}, nil)
	case 2:
		return clientv3.OpPut(key, value, clientv3.WithLease(lease))
	}
	return clientv3.OpPut(key, value)
}
