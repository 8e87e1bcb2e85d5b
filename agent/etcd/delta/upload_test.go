package delta

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"rekindle/internal/sleep"
)

func TestUploadWhoseAnswerIsLost(t *testing.T) {
	t.Parallel()
	_, client := single(t)
	base := take(t, client)
	objects := newBlobs()
	lost := 0
	objects.after = func(string) error { // under the lock
		if lost++; lost <= 3 {
			return errors.New("connection reset by peer")
		}
		return nil
	}
	f := follow(t, client, base, objects, Options{}, nil)
	for range 4 {
		f.mark(t, client)
	}
	if at := contiguous(t, base, objects.all(t)); at < f.progress().Last {
		t.Errorf("stored up to %d, reported %d", at, f.progress().Last)
	}
	if lost < 4 {
		t.Errorf("only %d objects were written", lost)
	}
}

// The delta's key already exists. The upload succeeds if that object holds the same writes, as seen by another member. Anything else is a
// gap.
func TestUploadMeetsAnotherObject(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Delta)
		gap    bool
	}{
		"the same writes, other leases": {func(d *Delta) { d.Taken, d.Leases = time.Unix(9, 0), []Lease{{ID: 4, TTL: 9}} }, false},
		"another value":                 {func(d *Delta) { d.Changes[0].Kv.Value = []byte("other") }, true},
		"another lineage":               {func(d *Delta) { d.UID = "other" }, true},
		"another generation":            {func(d *Delta) { d.Generation++ }, true},
		"nothing that can be read":      {nil, true},
	} {
		d := sample(random(8), 5, 6)
		other := sample(random(8), 5, 6)
		var body bytes.Buffer
		if c.change != nil {
			c.change(other)
			if err := Write(&body, other); err != nil {
				t.Fatal(name, err)
			}
		}
		objects := newBlobs()
		s := &Stream{Blobs: objects}
		s.fill()
		r := &run{Stream: s, buffer: newBuffer(5, 1)}
		objects.objects[r.base.DeltaKey(5, 11)] = body.Bytes()
		if err := r.upload(t.Context(), d); errors.Is(err, ErrGap) != c.gap || err != nil && !c.gap {
			t.Errorf("%s: error %v, want a gap: %t", name, err, c.gap)
		}
	}
}

// The stream fails with ErrBehind if the store rejects every upload for longer than MaxLag.
func TestUploadNeverSucceeds(t *testing.T) {
	t.Parallel()
	_, client := single(t)
	base := take(t, client)
	objects := newBlobs()
	objects.before = func(context.Context, string) error { return errors.New("AccessDenied") }
	f := follow(t, client, base, objects, Options{MaxLag: 500 * time.Millisecond}, nil)
	put(t, client, "k", "v")
	if err := f.ended(t); !errors.Is(err, ErrBehind) || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("error %v, want ErrBehind and why", err)
	}
	if p := f.progress(); p.Err == nil || p.Last != base.entry.Revision {
		t.Errorf("progress %+v does not tell of the failure", p)
	}
}

// No write is lost with a store that is slow but keeps up on average.
func TestSlowStore(t *testing.T) {
	t.Parallel()
	_, client := single(t)
	base := take(t, client)
	objects := newBlobs()
	objects.before = func(ctx context.Context, _ string) error { return sleep.For(ctx, 150*time.Millisecond) }
	const limit = 100_000
	flood(t, client, 1000, 1) // a backlog for the watch
	f := follow(t, client, base, objects, Options{MaxBytes: limit}, nil)
	flood(t, client, 500, 1)
	end := f.mark(t, client)
	if at := contiguous(t, base, objects.all(t)); at != end {
		t.Errorf("stored up to %d, written %d", at, end)
	}
	catching := 0
	for _, d := range objects.all(t) {
		if !d.Settled {
			catching++
		}
		if n := held(d); n > limit/2 && d.Last > d.Base+1 {
			t.Errorf("delta %d..%d holds %d bytes, more than half of the room", d.Base, d.Last, n)
		}
	}
	if all := objects.all(t); catching == 0 || !all[len(all)-1].Settled {
		t.Errorf("%d of %d deltas say that the watch was catching up, the last one settled: %t", catching, len(all), all[len(all)-1].Settled)
	}
	sums(t, base.copied(t, objects.all(t)...), client, end)
}

func held(d *Delta) (n int) {
	for i := range d.Changes {
		n += size(d.Changes[i])
	}
	return n
}

// If writes outpace a slow store, the stream fails with ErrBehind. Memory stays bounded, both while the watch catches up on a backlog and
// during a burst of writes.
func TestBehind(t *testing.T) {
	if testing.Short() {
		t.Skip("make test-all runs it")
	}
	t.Parallel()
	const limit, keys = 256 << 10, 10
	o := Options{MaxBytes: limit, MaxLag: 2500 * time.Millisecond}
	for name, c := range map[string]struct {
		ahead int           // revisions of ten keys, written before the watch starts
		later int           // revisions written while the watch runs
		takes time.Duration // per upload; uploads time out after MaxLag/4
	}{
		"catching up": {1500, 0, 500 * time.Millisecond},
		"burst":       {0, 5000, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			_, client := single(t)
			base := take(t, client)
			flood(t, client, c.ahead, keys)
			objects := newBlobs()
			objects.before = func(ctx context.Context, _ string) error { return sleep.For(ctx, c.takes) }
			f := follow(t, client, base, objects, o, nil)
			flood(t, client, c.later, keys)
			if err := f.ended(t); !errors.Is(err, ErrBehind) {
				t.Errorf("error %v, want ErrBehind", err)
			}
			// The buffer may exceed the limit by one watch response, which has at most 1,000 revisions.
			const change = overhead + 10 + 100
			if f.most > limit+1000*keys*change {
				t.Errorf("%d bytes were held, more than %d and one answer of etcd", f.most, limit)
			}
			contiguous(t, base, objects.all(t)) // the stored deltas are still valid
			t.Logf("at most %d bytes held of %d written, stored up to revision %d of %d",
				f.most, (c.ahead+c.later)*keys*change, f.progress().Last, 1+c.ahead+c.later)
		})
	}
}

// flood concurrently writes n revisions, each with the given number of keys.
func flood(t *testing.T, client *clientv3.Client, n, keys int) {
	t.Helper()
	value := strings.Repeat("v", 100)
	var group errgroup.Group
	group.SetLimit(32)
	for i := range n {
		group.Go(func() error {
			var ops []clientv3.Op
			for k := range keys {
				ops = append(ops, clientv3.OpPut(fmt.Sprintf("k%07d-%d", i%1000, k), value))
			}
			_, err := client.Txn(t.Context()).Then(ops...).Commit()
			return err
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatal(err)
	}
}
