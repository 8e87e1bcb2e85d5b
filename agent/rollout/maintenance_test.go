package rollout

import (
	"errors"
	"testing"
	"testing/synctest"

	"rekindle/agent/apply"
	"rekindle/agent/versions"
)

// The agent frees space in a full database even if another master is unhealthy after a restart. Otherwise writes would fail until an
// operator intervenes.
func TestUpkeepWaitsForNoRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, n := newServer(t)
		if err := versions.Mark(t.Context(), n.records, "i-2", "kube-apiserver"); err != nil {
			t.Fatal(err)
		}

		if _, err := r.newLock(n).Take(t.Context(), []string{"etcd-main.service"}); !errors.Is(err, apply.ErrQueued) {
			t.Errorf("a restart does not wait (%v): this test shows nothing", err)
		}
		done, err := r.MaintenanceLock(n).Take(t.Context(), []string{"etcd main"})
		if err != nil {
			t.Fatal(err)
		}
		if err := done(t.Context(), nil); err != nil {
			t.Error(err)
		}
	})
}
