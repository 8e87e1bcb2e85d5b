package maintenance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"rekindle/agent/etcd/etcdtest"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/status"
)

// Housekeeping frees space in a full etcd under the restart lock. It does not take the lock when there is nothing to do.
func TestHousekeepingOfAFullEtcd(t *testing.T) {
	w := newWorld(t, 1, etcdtest.Options{Quota: 3 << 20})
	c := w.carer(w.cluster.Members[0], rarely())
	c.Config.Disabled = true
	var turns, held atomic.Int64
	c.AcquireRestartLock = func(context.Context) (func(context.Context, error) error, error) {
		turns.Add(1)
		held.Add(1)
		return func(context.Context, error) error { held.Add(-1); return nil }, nil
	}
	c.Recorder.Etcd("main", func(e *status.Etcd) { e.Members = []status.EtcdMember{{Name: c.Instance}} })
	n := w.run(w.cluster.Members[0], c)
	w.until("its health", func() bool { m := n.seen().Members[0]; return m.Health == "ok" && m.Version != "" && m.Quota == 3<<20 })
	time.Sleep(500 * time.Millisecond) // several housekeeping rounds
	if turns.Load() != 0 {
		t.Errorf("%d turns were taken for nothing", turns.Load())
	}
	value := strings.Repeat("x", 64<<10)
	for {
		_, err := w.client.Put(t.Context(), "key", value) // old revisions fill the database
		if errors.Is(err, rpctypes.ErrNoSpace) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	w.until("writes to be taken again", func() bool {
		_, err := w.client.Put(t.Context(), "key", "small")
		return err == nil
	})
	w.until("the alarm to be over", func() bool { return len(n.seen().Alarms) == 0 && held.Load() == 0 })
	if turns.Load() == 0 {
		t.Error("members were defragmented out of turn")
	}

	isAdvised := func() bool { return strings.Contains(strings.Join(n.seen().Alarms, ""), "delete what is not needed") }
	key := 0
	w.until("live keys to fill it", func() bool {
		key++
		_, _ = w.client.Put(t.Context(), fmt.Sprint("live-", key), value) // it fails while the alarm lasts
		return isAdvised()
	})
	before := turns.Load()
	time.Sleep(500 * time.Millisecond) // several housekeeping rounds
	if got := turns.Load() - before; got != 0 || !isAdvised() {
		t.Errorf("got %d turns and the alarms %q, want no turn while live keys fill the database", got, n.seen().Alarms)
	}
	w.end()
}

// A step that fails three times is shown as an alarm. Success clears it.
func TestWhatFailsIsShown(t *testing.T) {
	t.Parallel()
	u := &housekeeping{leaderTerm: &leaderTerm{Maintainer: &Maintainer{Logger: discard}}, failing: map[string]int{}}
	fails := func(context.Context) error { return errors.New("no") }
	for range 2 {
		if u.step(t.Context(), "members", time.Second, fails); len(u.failed) > 0 {
			t.Fatalf("too early: %v", u.failed)
		}
	}
	if u.step(t.Context(), "members", time.Second, fails); fmt.Sprint(u.failed) != "[housekeeping, members: no]" {
		t.Errorf("shown: %v", u.failed)
	}
	u.failed = nil
	slow := func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }
	if u.step(t.Context(), "members", time.Millisecond, slow) || len(u.failed) != 1 {
		t.Errorf("a step that hangs: %v", u.failed)
	}
	u.failed = nil
	if !u.step(t.Context(), "members", time.Second, func(context.Context) error { return nil }) || u.failing["members"] != 0 {
		t.Error("success counts as a failure")
	}
}

// The leader transfers leadership before it is defragmented, which ends its term. It keeps the restart lock until defragmentation
// finishes.
func TestRestartLockOutlivesTheTerm(t *testing.T) {
	t.Parallel()
	life, die := context.WithCancel(t.Context())
	defer die()
	term, over := context.WithCancel(life)
	released := false
	u := &housekeeping{life: life, leaderTerm: newTerm(&Maintainer{tuning: often, AcquireRestartLock: func(context.Context) (func(context.Context, error) error, error) {
		return func(ctx context.Context, err error) error {
			released = true
			return ctx.Err()
		}, nil
	}})}
	err := u.withRestartLock(term, func(ctx context.Context) error {
		over()
		if released {
			return errors.New("the turn was given back too early")
		}
		return ctx.Err()
	})
	if err != nil || !released {
		t.Errorf("%v, released %t", err, released)
	}

	u.AcquireRestartLock = func(ctx context.Context) (func(context.Context, error) error, error) {
		<-ctx.Done()
		return nil, context.Cause(ctx)
	}
	u.tuning.lockWait = time.Millisecond
	if err := u.withRestartLock(life, func(context.Context) error { return nil }); err == nil || !strings.Contains(err.Error(), "another node") {
		t.Errorf("no turn: %v", err)
	}
}

func newTerm(c *Maintainer) *leaderTerm { return &leaderTerm{Maintainer: c} }

// dialAll rejects servers with a different cluster ID.
func TestAnotherClusterIsRefused(t *testing.T) {
	w := newWorld(t, 1, etcdtest.Options{})
	c := w.carer(w.cluster.Members[0], rarely())
	term, err := c.checkLeadership(t.Context())
	if err != nil || term == nil {
		t.Fatalf("%v, %v", term, err)
	}
	defer term.client.Close()
	term.cluster++
	if _, err := term.dialAll(t.Context(), endpoints(term.record)); !errors.Is(err, peers.ErrOtherServer) {
		t.Errorf("%v", err)
	}
	w.end()
}
