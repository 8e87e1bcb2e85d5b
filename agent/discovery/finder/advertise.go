package finder

import (
	"context"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/node/peer"
	"rekindle/internal/sleep"
)

// How often a node checks its own components. Other nodes rely on the health that a master reports: a longer interval keeps an unhealthy
// master in the names for longer, and a shorter one sends more requests to its API server and etcd.
const (
	healthInterval        = 2 * time.Second
	startupHealthInterval = 500 * time.Millisecond // while a component is still starting
)

// watchSelf checks the health of this node's components and advertises changes.
func (f *finder) watchSelf(ctx context.Context) {
	now := f.checkSelf(ctx)
	close(f.selfChecked)
	for {
		wait := healthInterval
		if now.API == peer.Starting || now.Etcd == peer.Starting {
			wait = startupHealthInterval
		}
		if sleep.For(ctx, wait) != nil {
			return
		}
		now = f.checkSelf(ctx)
	}
}

// checkSelf checks the components once and returns the Peer that this node now advertises.
func (f *finder) checkSelf(ctx context.Context) peer.Peer {
	f.mu.Lock()
	was := f.self
	f.mu.Unlock()
	now, want := was, f.Want()
	if was.API != "" {
		now.API = f.failures.next("api", was.API, f.APIHealthy(ctx, want))
		if now.API == peer.Healthy && f.IsAside() {
			now.API = peer.Leaving
		}
	}
	if len(want.Etcd) > 0 {
		var err error
		for _, member := range want.Etcd {
			if err = etcd.Healthy(ctx, member); err != nil {
				break
			}
		}
		now.Etcd = f.failures.next("etcd", was.Etcd, err)
	}
	if now.API == was.API && now.Etcd == was.Etcd || ctx.Err() != nil {
		return was
	}
	f.Logger.Info("this node's health changed", "api", now.API, "etcd", now.Etcd)
	f.advertise(func(p *peer.Peer) { p.API, p.Etcd = now.API, now.Etcd })
	return now
}

// advertise updates the Peer that this node advertises.
func (f *finder) advertise(change func(*peer.Peer)) {
	f.mu.Lock()
	change(&f.self)
	var err error
	if f.gossip != nil {
		err = f.gossip.Update(f.self)
	}
	f.mu.Unlock()
	if err != nil {
		f.Logger.Warn("cannot advertise this node's new state to its peers", "error", err)
	}
	f.changed()
}

// advertisePods advertises this node's pod networks, and the revision of the roll-out record, until ctx ends.
func (f *finder) advertisePods(ctx context.Context) {
	for {
		own, changed, _ := f.Claim.Get()
		revision, revised, _ := f.Revision.Get()
		f.advertise(func(p *peer.Peer) {
			p.Pods, p.PodsSince, p.Routed, p.Rollout = own.Pods, own.Since, own.Routed, revision
		})
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-revised:
		}
	}
}

// failureCounts counts consecutive failed health checks by component.
type failureCounts map[string]int

// next returns a component's health after a check. A component stays Starting until it is first healthy. A single failure is tolerated,
// because peers remove an unhealthy master from the cluster's names.
func (m failureCounts) next(component string, was peer.Health, err error) peer.Health {
	if err == nil {
		m[component] = 0
		return peer.Healthy
	}
	m[component]++
	if was == peer.Starting || m[component] < 2 {
		return was
	}
	return peer.Unhealthy
}
