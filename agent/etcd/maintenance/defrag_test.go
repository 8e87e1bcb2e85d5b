package maintenance

import (
	"context"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd/etcdtest"
	"rekindle/internal/needs"
)

func TestNodeStepsAsideToDefragmentItsMember(t *testing.T) {
	needs.Time(t)
	w := newWorld(t, 3, etcdtest.Options{})
	var revision int64
	for range 30 {
		put, err := w.client.Put(t.Context(), "key", strings.Repeat("x", 64<<10))
		if err != nil {
			t.Fatal(err)
		}
		revision = put.Header.Revision
	}
	if _, err := w.client.Compact(t.Context(), revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}

	c, steps, last := w.carer(w.cluster.Members[1], rarely()), "", map[string]time.Time{}
	c.tuning.spare = 1 << 20
	c.AcquireRestartLock = func(context.Context) (func(context.Context, error) error, error) {
		steps = "lock"
		return func(context.Context, error) error { steps += " unlock"; return nil }, nil
	}
	c.StepAside = func(context.Context) func() {
		steps += " aside"
		return func() { steps += " back" }
	}

	asked := false
	c.OthersServe = func(context.Context) bool { asked = true; return false }
	w.until("a defragmentation to be due", func() bool {
		_, err := w.client.Put(t.Context(), "key", "small")
		return err == nil && c.defragmentIfDue(t.Context(), last) == nil && asked
	})
	if steps != "" {
		t.Errorf("got %q while the other API servers are down, want nothing", steps)
	}

	c.OthersServe = func(context.Context) bool { return true }
	w.until("a defragmentation", func() bool {
		_, err := w.client.Put(t.Context(), "key", "small") // etcd counts the free pages when it commits
		return err == nil && c.defragmentIfDue(t.Context(), last) == nil && len(last) > 0
	})
	if _, own := last[c.Instance]; !own || len(last) != 1 || steps != "lock aside back unlock" {
		t.Errorf("got %q for %v, want the steps around its own member", steps, last)
	}
}
