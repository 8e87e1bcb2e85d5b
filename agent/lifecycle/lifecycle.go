// Package lifecycle reacts to the instance's lifecycle events. It notifies the Auto Scaling group when the node is ready, and drains the
// node before the instance stops or terminates.
//
// Notices come from the instance metadata service. To handle another kind, add it to notice.go.
package lifecycle

import (
	"context"
	"sync"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

const (
	// pollInterval is how often notices are read. AWS recommends five seconds: a spot instance ends two minutes after its notice.
	pollInterval = 5 * time.Second
	// drainEvery is how often evictions blocked by a disruption budget are retried. It matches kubectl.
	drainEvery = 5 * time.Second
	// shutdownReserve is the part of the notice period reserved for the kubelet to stop pods that could not be evicted.
	shutdownReserve = 15 * time.Second
	// releaseLimit is how long EC2 may take to free an elastic IP address. Its answer may be lost with that address.
	releaseLimit = 10 * time.Second
)

// Watcher handles one node's notices.
type Watcher struct {
	*node.Base
	Server
	// ReleaseAddress frees the node's elastic IP address.
	ReleaseAddress func(context.Context) error
	// RestartAgent makes the next resync start the agent again.
	RestartAgent func()
	// Stay lets the node join or restore etcd again.
	Stay func()

	cloud    node.Cloud
	settings Settings
	metadata metadata
	clock    *clock
	client   func() (*kube.Client, error)

	back          func() // returns a server that has stepped aside; otherwise nil
	allowShutdown func()
	resumes       bool      // this is its first look at the notices, so an earlier agent may have begun the end
	labelled      time.Time // when the Node got its label for load balancers; until then, when the notice came
}

// Settings are what a Watcher takes from the configuration and the plan.
type Settings struct {
	config.Lifecycle
	Node    string // the Node's name
	Kubelet bool   // there are pods to drain
	Server  bool   // the node has an API server or etcd
	API     node.API
}

// SettingsOf returns a node's settings.
func SettingsOf(n *node.Node) Settings {
	return Settings{Lifecycle: n.Config.Lifecycle, Node: n.Want.Node, Kubelet: node.HasKubelet(n.Want), API: n.API(),
		Server: n.API().Own != "" || len(n.Want.Etcd) > 0}
}

// New makes the watcher of this node.
func New(b *node.Base, cloud node.Cloud, s Settings, server Server) *Watcher {
	w := &Watcher{Base: b, cloud: cloud, settings: s, Server: server, metadata: cloud.Meta, clock: machineClock()}
	w.client = func() (*kube.Client, error) {
		if w.isBroken(apiServerCheck) {
			return b.ClientOf(s.API, kube.NodeConfig, s.API.URL)
		}
		return b.Client(s.API, kube.NodeConfig)
	}
	return w
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	ctx = progress.WithWaits(ctx, w.Recorder)
	w.allowShutdown = w.delayShutdown()
	defer w.allowShutdown()

	for w.resumes = true; sleep.About(ctx, pollInterval) == nil; {
		notice, ahead, err := w.notice(ctx)
		if err == nil {
			w.Recorder.SetWarnings(reasons.InstanceEventAhead, "", ahead...)
		}
		switch {
		case err != nil:
			w.Logger.Debug("lifecycle: metadata", "error", err)
		case notice != nil:
			w.leave(ctx, notice)
			if notice.Pool && ctx.Err() == nil && !w.ShutsDown(ctx) { // the group waits for its launch hook again, which the next boot completes
				w.RestartAgent()
				w.Resync()
			}
		default:
			w.returnToService(ctx)
		}
		w.resumes = w.resumes && err != nil
	}
}

// leave takes the node out of service and lets the instance shut down. It returns when the notice changes or is withdrawn, or ctx ends.
func (w *Watcher) leave(ctx context.Context, notice *Notice) {
	var helpers sync.WaitGroup
	defer helpers.Wait()
	ctx, finish := context.WithCancel(ctx)
	defer finish()
	helpers.Go(func() { w.awaitNoticeChange(ctx, notice, finish) })
	w.Recorder.SetWarnings(reasons.InstanceEnding, "", notice.String())
	w.Logger.Warn("this instance is about to shut down", "notice", notice.String())
	w.Ending.Store(true)
	var hook *hook
	if !notice.Early {
		hook = hookOf(w.Base, w.cloud, w.settings.TerminationHook)
	}
	heartbeats, stop := context.WithCancel(ctx)
	defer stop()
	if hook != nil {
		atOnce := w.resumes
		helpers.Go(func() { hook.holdOpen(heartbeats, atOnce, w.hasWorkLeft) })
	}
	if !w.settings.Server {
		w.releaseAddress(ctx, notice)
	} else if notice.isInterruption() { // it cannot wait for another master's restart, so none may begin during the drain
		helpers.Go(func() { w.announce(ctx) })
	}
	w.labelled = time.Now()
	reserve := shutdownReserve
	if w.settings.Server {
		reserve = asideReserve
	}
	draining, cancel := context.WithTimeout(ctx, notice.budget(w.settings.Drain, reserve))
	left := w.drain(draining, notice)
	cancel()
	if left != "" && ctx.Err() == nil {
		w.Logger.Warn("the instance is shutting down with pods that could not be moved", "left", left)
	}
	if hook != nil && left == "" {
		w.awaitVolumes(ctx, notice, reserve)
	}
	if w.settings.Server {
		w.retire(ctx, notice, hook != nil && notice.Group)
	}
	if w.back != nil { // only now, because the address may be the way to the store or to the API server
		w.releaseAddress(ctx, notice)
	}
	if notice.Shutdown {
		w.allowShutdown()
	}
	if hook != nil {
		w.awaitBalancers(ctx, notice)
		stop()
		hook.opensWithin = terminationOpensWithin
		hook.complete(ctx, resultContinue)
	}
	<-ctx.Done()
}

// releaseAddress frees the elastic IP address of an instance that will not come back by itself.
func (w *Watcher) releaseAddress(ctx context.Context, notice *Notice) {
	if notice.Group || notice.Terminates {
		w.runStep(ctx, releaseLimit, w.ReleaseAddress, "the elastic IP address stays until the instance is terminated")
	}
}

// runStep runs a step with a timeout, so it cannot hold up the shutdown. On failure it logs the warning.
func (w *Watcher) runStep(ctx context.Context, limit time.Duration, step func(context.Context) error, warning string) {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := step(limited); err != nil && ctx.Err() == nil {
		w.Logger.Warn(warning, "error", err)
	}
}

// awaitNoticeChange calls finish when the notice is withdrawn or replaced, as when an interruption or termination follows a rebalance
// recommendation.
func (w *Watcher) awaitNoticeChange(ctx context.Context, notice *Notice, finish func()) {
	for !notice.Shutdown && sleep.About(ctx, pollInterval) == nil {
		if now, _, err := w.notice(ctx); err == nil && (now == nil || now.Why != notice.Why) {
			finish()
		}
	}
}
