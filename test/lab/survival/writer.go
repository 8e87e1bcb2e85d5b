package survival

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/status"
	"rekindle/test/storm/witness/ledger"
)

// Writer is a ledger whose client follows the ready masters.
type Writer struct {
	*ledger.Writer
	c *Cluster
}

// NewWriter starts a writer with its own key prefix.
func (c *Cluster) NewWriter(ctx context.Context, name string) *Writer {
	c.T.Helper()
	ctx, cancel := context.WithCancel(ctx)
	o := ledger.Options{Client: c.Client(c.Masters()...), Prefix: "/test/" + name + "/", Pause: 5 * time.Millisecond, Limit: 2 * time.Second}
	w := &Writer{Writer: ledger.Start(ctx, o), c: c}

	var following sync.WaitGroup
	following.Go(func() { w.follow(ctx) })
	c.T.Cleanup(func() {
		cancel()
		w.Stop()
		following.Wait()
	})
	return w
}

// follow keeps the client's endpoints in sync with the ready masters.
func (w *Writer) follow(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(200 * time.Millisecond):
		}
		var now []string
		for _, n := range w.c.Masters() {
			if s, err := n.Status(); err == nil && s.State == status.StateReady {
				now = append(now, w.c.Etcd("main").Endpoints(n)...)
			}
		}
		w.Follow(now)
	}
}

// More waits until n more writes are acknowledged.
func (w *Writer) More(ctx context.Context, n int) {
	w.c.T.Helper()
	want := len(w.Acked()) + n
	w.c.Await(ctx, fmt.Sprintf("%d writes", want), func() error {
		if now := len(w.Acked()); now < want {
			return fmt.Errorf("%d writes are acknowledged", now)
		}
		return nil
	})
}

// Survived returns how many acknowledged writes s holds, counting from the first. It fails the test if there is a gap.
func (w *Writer) Survived(t *testing.T, s State) int {
	t.Helper()
	survived, acked := 0, w.Acked()
	for survived < len(acked) && s.Keys[w.Key(survived)] == fmt.Sprint(survived) {
		survived++
	}
	for n := survived; n < len(acked); n++ {
		if _, there := s.Keys[w.Key(n)]; there {
			t.Errorf("write %d is there, and %d, which was before it, is not", n, survived)
		}
	}
	return survived
}

// Seen follows the watched key from revision 1 until ctx ends. It returns a function that lists the values seen so far, in order.
func (w *Writer) Seen(ctx context.Context) (so func() []string) {
	var mu sync.Mutex
	var seen []string
	events := w.Client.Watch(clientv3.WithRequireLeader(ctx), w.LatestKey(), clientv3.WithRev(1))
	go func() { // until the client ends
		for answer := range events {
			mu.Lock()
			for _, e := range answer.Events {
				seen = append(seen, string(e.Kv.Value))
			}
			mu.Unlock()
		}
	}()
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(seen)
	}
}
