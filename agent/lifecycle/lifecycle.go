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
	"rekindle/agent/progress"
	"rekindle/agent/reasons"
	"rekindle/agent/sleep"
)

const (
	// pollInterval is how often notices are read. AWS recommends five seconds: a spot instance ends two minutes after its notice.
	pollInterval = 5 * time.Second
	// drainEvery is how often evictions blocked by a disruption budget are retried. It matches kubectl.
	drainEvery = 5 * time.Second
	// shutdownReserve is the part of the notice period reserved for the kubelet to stop pods that could not be evicted.
	shutdownReserve = 15 * time.Second
	// saveLimit is how long the last writes of etcd may take to reach the store.
	saveLimit = time.Minute
	// stepDownLimit is how long etcd's leader may take to step down. The instance must end even if the store or etcd does not answer.
	stepDownLimit = 10 * time.Second
	// leaveLimit is how long a master may wait for its turn to leave etcd. A removal takes seconds, and a join before it up to minutes.
	leaveLimit = 5 * time.Minute
)

// Watcher handles one node's notices.
type Watcher struct {
	*node.Base
	Members

	cloud    node.Cloud
	settings Settings
	metadata metadata
	clock    *clock
	client   func() (*kube.Client, error)
}

// Members controls this node's etcd members: see docs/decisions/016.
type Members struct {
	Save     func(context.Context) error // saves all writes so far to the store
	StepDown func(context.Context) error // transfers leadership to another member
	// Leave removes them from their clusters. terminated is false if the instance goes into a warm pool.
	Leave func(ctx context.Context, terminated bool) error
}

// Settings are what a Watcher takes from the configuration and the plan.
type Settings struct {
	config.Lifecycle
	Node    string // the Node's name
	Kubelet bool   // there are pods to drain
	API     node.API
}

// SettingsOf returns a node's settings.
func SettingsOf(n *node.Node) Settings {
	return Settings{Lifecycle: n.Config.Lifecycle, Node: n.Want.Node, Kubelet: node.HasKubelet(n.Want), API: n.API()}
}

// New makes the watcher of this node.
func New(b *node.Base, cloud node.Cloud, s Settings, members Members) *Watcher {
	return &Watcher{Base: b, cloud: cloud, settings: s, Members: members, metadata: cloud.Meta, clock: machineClock(),
		client: func() (*kube.Client, error) { return b.Client(s.API, kube.NodeConfig) }}
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	ctx = progress.WithWaits(ctx, w.Recorder)
	for sleep.For(ctx, pollInterval) == nil {
		notice, ahead, err := w.notice(ctx)
		if err == nil {
			w.Recorder.SetWarnings(reasons.InstanceEventAhead, "", ahead...)
		}
		switch {
		case err != nil:
			w.Logger.Debug("lifecycle: metadata", "error", err)
		case notice != nil:
			w.leave(ctx, notice)
			if notice.Pool && ctx.Err() == nil { // the group waits for its launch hook again, which the next boot completes
				w.RestartAgent.Store(true)
				w.Resync()
			}
		default:
			w.returnToService(ctx)
		}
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
	w.Ending.Store(true) // other nodes switch to other masters during the drain
	var hook *hook
	if !notice.Early {
		hook = hookOf(w.Base, w.cloud, w.settings.TerminationHook)
	}
	heartbeats, stop := context.WithCancel(ctx)
	defer stop()
	if hook != nil {
		helpers.Go(func() { hook.sendHeartbeats(heartbeats, func() bool { return true }) })
	}
	began := time.Now()
	draining, cancel := context.WithTimeout(ctx, notice.budget(w.settings.Drain, shutdownReserve))
	left := w.drain(draining, notice)
	cancel()
	if left != "" && ctx.Err() == nil {
		w.Logger.Warn("the instance is shutting down with pods that could not be moved", "left", left)
	}
	// Only the leader's node saves writes, so save before stepping down.
	w.runStep(ctx, notice.budget(saveLimit, stepDownLimit), w.Save, "the last writes of etcd may not be in the store")
	w.runStep(ctx, stepDownLimit, w.StepDown, "etcd has to elect another leader when this instance is gone")
	if hook != nil {
		w.awaitBalancers(ctx, notice, began)
		if notice.Group { // the instance waits for the hook, so the removal is not cut short
			leave := func(ctx context.Context) error { return w.Leave(ctx, !notice.Pool) }
			w.runStep(ctx, leaveLimit, leave, "this master stays a member of etcd until its instance is terminated")
		}
		stop()
		hook.opensWithin = terminationOpensWithin
		hook.complete(ctx, resultContinue)
	}
	<-ctx.Done()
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
	for sleep.For(ctx, pollInterval) == nil {
		if now, _, err := w.notice(ctx); err == nil && (now == nil || now.Why != notice.Why) {
			finish()
		}
	}
}
