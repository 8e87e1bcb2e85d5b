package finder

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"rekindle/agent/discovery/gossip"
	"rekindle/agent/node/peer"
	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

const (
	gossipRetryInterval = 5 * time.Second // delay before retrying to start gossip
	selfCheckTimeout    = time.Second     // how long gossip waits for the first health check of this node's components
)

// runGossip runs gossip until ctx ends, and restarts it after failures.
func (f *finder) runGossip(ctx context.Context) {
	for {
		err := f.runGossipOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		f.mu.Lock()
		f.gossipError = err.Error()
		f.mu.Unlock()
		f.Recorder.GossipOff(err)
		f.changed()
		level := slog.LevelWarn
		if errors.Is(err, store.ErrAbsent) { // a new cluster: its first master is about to create the keys
			level = slog.LevelInfo
		}
		f.Logger.Log(ctx, level, "no gossip", "error", err)
		if sleep.About(ctx, gossipRetryInterval) != nil {
			return
		}
	}
}

// runGossipOnce runs gossip until ctx ends or gossip fails.
func (f *finder) runGossipOnce(ctx context.Context) error {
	if err := f.Host.MkdirAll("/var/lib/rekindle/gossip"); err != nil {
		return err
	}
	ring, version, err := f.initialKeys(ctx)
	if err != nil {
		return err
	}
	state, err := f.Host.Path(savedPeersPath)
	if err != nil {
		return err
	}
	// A restarted agent must not advertise healthy components as starting.
	select {
	case <-f.selfChecked:
	case <-time.After(selfCheckTimeout):
	case <-ctx.Done():
		return ctx.Err()
	}
	f.mu.Lock()
	own := f.self
	f.mu.Unlock()
	g, err := gossip.Start(gossip.Options{
		Cluster: f.settings.Cluster, Self: own, Bind: own.Addresses[0], Port: f.settings.Discovery.Gossip.Port, Keys: ring,
		State: state, Seeds: f.gossipSeeds, Ledger: f.book, Logger: f.Logger, Registry: f.Metrics.Registry(),
	})
	if err != nil {
		return err
	}
	f.mu.Lock()
	f.gossip, f.gossipError = g, ""
	f.mu.Unlock()
	f.advertise(func(*peer.Peer) {}) // publish any changes since own was read
	f.Recorder.GossipOff(nil)

	var helpers sync.WaitGroup
	defer helpers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		f.mu.Lock()
		f.gossip = nil
		f.mu.Unlock()
	}()
	helpers.Go(func() { f.syncKeys(ctx, g, version) })
	helpers.Go(func() { f.followGossip(ctx, g) })
	// On machine shutdown, notify peers immediately. An agent that only restarts is back before they declare it dead.
	runCtx, stopRun := context.WithCancel(context.WithoutCancel(ctx))
	defer stopRun()
	defer context.AfterFunc(ctx, func() {
		f.leaveOnShutdown(g)
		stopRun()
	})()
	return g.Run(runCtx)
}

// followGossip wakes up publishLoop whenever the members change, until ctx ends.
func (f *finder) followGossip(ctx context.Context, g *gossip.Gossip) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.Changed():
			f.changed()
		}
	}
}

// leaveTimeout bounds how long a shutdown waits for gossip.
const leaveTimeout = 5 * time.Second

// leaver is the part of gossip.Gossip that depart needs.
type leaver interface {
	Leave(ctx context.Context) error
}

// leaveOnShutdown leaves gossip if the machine shuts down.
func (f *finder) leaveOnShutdown(g leaver) {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	if !f.ShutsDown(ctx) {
		return
	}
	if err := g.Leave(ctx); err != nil {
		f.Logger.Info("cannot leave gossip; peers will detect that this node is gone", "error", err)
	}
}
