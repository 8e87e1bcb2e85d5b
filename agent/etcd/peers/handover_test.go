package peers_test

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/etcd/peers"
)

// gate holds back one member's writers. Like the packet filter, it does not wait for writes that are under way.
type gate struct{ until atomic.Int64 }

func (g *gate) attendant(leaves bool) peers.Attendant {
	return peers.Attendant{
		Hold:    func([]netip.Addr) { g.until.Store(time.Now().Add(peers.HoldLimit).UnixNano()) },
		Release: func() { g.until.Store(0) },
		Leaves:  func() bool { return leaves },
	}
}

func (g *gate) write(ctx context.Context, t *testing.T, client *clientv3.Client) {
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		if time.Now().UnixNano() < g.until.Load() {
			continue
		}
		if _, err := client.Put(t.Context(), "key", "value"); err != nil {
			t.Errorf("a write has failed: %v", err)
		}
	}
}

// Without the hold, a handover can make a write wait for seven seconds and fail.
func TestHandoverFailsNoWrite(t *testing.T) {
	if testing.Short() {
		t.Skip("needs a machine that answers within the protocol's limits")
	}
	c := etcdtest.Start(t, 3, etcdtest.Options{})
	client, leaving := dialTo(t, c, nil), c.Members[2]

	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for _, m := range c.Members {
		g, writer := &gate{}, m.Client(t)
		running.Go(func() { _ = client.Attend(ctx, m.Endpoint(), g.attendant(m == leaving)) })
		running.Go(func() { g.write(ctx, t, writer) })
	}

	for range 10 {
		time.Sleep(200 * time.Millisecond) // of writes
		was := c.Leader(t)
		if err := client.StepDown(ctx, was.Name); err != nil {
			t.Fatal(err)
		}
		if now := c.Leader(t); now == was || now == leaving {
			t.Errorf("%s leads after %s, want another member that stays", now.Name, was.Name)
		}
	}
	if left, err := c.Client(t).Get(ctx, "/rekindle/", clientv3.WithPrefix()); err != nil || left.Count > 0 {
		t.Errorf("got %v and %v, want no key left", left, err)
	}
}
