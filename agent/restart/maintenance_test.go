package restart

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/rollout"
)

// The agent maintains etcd from the first boot attempt on. It frees space in a full database even if that attempt failed and a later
// edition fixed the node, or if another master is unhealthy after a restart. Otherwise writes would fail until an operator intervenes.
func TestUpkeepWaitsForNoEdition(t *testing.T) {
	for name, prepare := range map[string]func(*published){
		"mended by another edition": func(p *published) {
			first := p.n
			p.publish("good")
			p.reads("good")
			p.wellWith()
			p.n = first
		},
		"another master is not well": func(p *published) {
			if err := rollout.Mark(p.t.Context(), p.n.Records, "i-2", "kube-apiserver"); err != nil {
				p.t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPublished(t)
				p.publish("bad")
				p.begin()
				prepare(p)
				p.n.Facts.Instance.ID, p.n.Config.Store, p.n.Config.Rollout.Mode = "i-1", p.target.String(), config.RolloutAuto
				p.n.Config.Timeouts.Assets = time.Minute
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if _, err := p.a.Lock(p.n).Take(ctx, []string{"etcd-main.service"}); !errors.Is(err, ErrQueued) {
					t.Errorf("a restart does not wait (%v): this test shows nothing", err)
				}
				done, err := p.a.MaintenanceLock(p.n).Take(ctx, []string{"etcd main"})
				if err != nil {
					t.Fatal(err)
				}
				if err := done(t.Context(), nil); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
