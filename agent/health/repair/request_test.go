package repair

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/health/probe"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

// watched starts a complete Watcher for a node. The test controls the result of its check.
func (g *group) watched(ctx context.Context, id, mode string, check Check) *patient {
	p := &patient{units: &units{active: "active"}}
	b := node.New(g.TempDir(), "v1", p.units, slog.New(slog.DiscardHandler), false)
	b.Recorder = inMemory(g.T)
	n := &node.Node{Inputs: &node.Inputs{Config: config.Config{Health: config.Health{Mode: mode, ReplaceAfter: 15 * time.Minute}}},
		Want: &plan.Plan{Node: id, Units: []plan.Unit{{Name: probe.KubeletUnit}}}}
	p.Watcher = &Watcher{Base: b, Settings: SettingsOf(n), Restart: func(context.Context, string) error { return nil }}
	p.OwnServer = func() (*kube.Client, error) { return g.client, nil }
	p.AnyServer = p.OwnServer
	check.Probe = func(context.Context) error {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.err
	}
	checks := func(context.Context) []Check { return []Check{check} }
	go kube.Follow(ctx, g.client, kube.Nodes, "", id, b.Logger, b.OwnNode.Set)
	b.Background.Go(func() { p.watch(ctx, checks) })
	return p
}

// A master whose API server is down requests its replacement through another master's.
func TestWishByOthers(t *testing.T) {
	play(t, 1, true, func(g *group) {
		ctx, stop := context.WithCancel(g.Context())
		p := g.watched(ctx, "i-1", config.HealthReplace, Check{Name: apiServer, Limit: 5 * time.Minute, Replace: true})
		pass(time.Minute)
		p.OwnServer = func() (*kube.Client, error) { return nil, errors.New("connection refused") }
		p.be(errHung)
		pass(20 * time.Minute)
		own, err := kube.Get[corev1.Node](ctx, g.client, kube.Nodes, "", "i-1")
		if err != nil || nodecontroller.ReplaceRequestOf(own) == nil {
			t.Errorf("the Node does not say that it wants to be replaced: %v, %v", own, err)
		}
		stop()
		p.Background.Wait()
	})
}
