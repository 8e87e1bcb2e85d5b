package delta

import (
	"errors"
	"os"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd/backup"
)

// interrupted returns a backup whose delta stream ended because the agent stopped.
func interrupted(t *testing.T, client *clientv3.Client) (full, *blobs) {
	t.Helper()
	base, objects := take(t, client), newBlobs()
	f := follow(t, client, base, objects, Options{}, nil)
	f.mark(t, client)
	_ = f.stop()
	for _, d := range objects.all(t) {
		base.entry.Deltas = append(base.entry.Deltas, backup.DeltaEntry{Base: d.Base, Last: d.Last})
	}
	return base, objects
}

// The only member's disk reverts to an older copy, and then advances past the stored revision.
func TestAnOlderCopyIsAnotherHistory(t *testing.T) {
	t.Parallel()
	member, client := single(t)
	put(t, client, "k", "v")
	member.Stop()
	older := t.TempDir()
	if err := os.CopyFS(older, os.DirFS(member.DataDir)); err != nil {
		t.Fatal(err)
	}
	member.Restart(t)
	base, objects := interrupted(t, client)
	count := len(objects.all(t))
	member.Stop()
	if err := errors.Join(os.RemoveAll(member.DataDir), os.CopyFS(member.DataDir, os.DirFS(older))); err != nil {
		t.Fatal(err)
	}
	member.Restart(t)
	for put(t, client, "another", "history") < base.entry.Reaches()+3 {
	}
	f := follow(t, client, base, objects, Options{}, nil)
	if err := f.ended(t); !errors.Is(err, ErrGap) || !strings.Contains(err.Error(), "older copy") {
		t.Errorf("error %v, want ErrGap and why", err)
	}
	if now := len(objects.all(t)); now != count {
		t.Errorf("%d deltas of another history were stored", now-count)
	}
}

func TestContinuesWhereTheStoreEnds(t *testing.T) {
	t.Parallel()
	_, client := single(t)
	base, objects := interrupted(t, client)
	put(t, client, "between", "v")
	f := follow(t, client, base, objects, Options{}, nil)
	end := f.mark(t, client)
	if at := contiguous(t, base, objects.all(t)); at != end {
		t.Errorf("stored up to %d, written %d", at, end)
	}
}

// Expired leases leave deltas that have only deletions.
func TestDeletionsAreComparedToo(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		writes []clientv3.Op // after the full backup; the store has a deletion of k in place of the last
		gap    bool
	}{
		"the same deletion":   {writes: []clientv3.Op{clientv3.OpDelete("k")}},
		"another write":       {writes: []clientv3.Op{clientv3.OpPut("another", "history")}, gap: true},
		"an earlier deletion": {writes: []clientv3.Op{clientv3.OpDelete("k"), clientv3.OpPut("another", "history")}, gap: true},
	} {
		t.Run(name, func(t *testing.T) {
			_, client := single(t)
			put(t, client, "k", "v")
			base, objects := take(t, client), newBlobs()
			for _, write := range tt.writes {
				if _, err := client.Do(t.Context(), write); err != nil {
					t.Fatal(err)
				}
			}

			at := base.entry.Revision
			for range tt.writes {
				d := sample(random(1), at, 1)
				d.Changes, d.Events = []*mvccpb.Event{{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("k"), ModRevision: d.Last}}}, 1
				objects.objects[base.entry.DeltaKey(d.Base, d.Last)] = encode(t, d)
				base.entry.Deltas = append(base.entry.Deltas, backup.DeltaEntry{Base: d.Base, Last: d.Last})
				at = d.Last
			}

			s := &Stream{Client: client, Blobs: objects, Options: Options{Until: put(t, client, "next", "v")}}
			if err := s.Run(t.Context(), base.entry, base.manifest); errors.Is(err, ErrGap) != tt.gap || !tt.gap && err != nil {
				t.Errorf("error %v, want ErrGap: %t", err, tt.gap)
			}
		})
	}
}
