package readiness

import (
	"context"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/health/probe"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// silenceLimit is how long the last known Node stays valid, which gives a broken watch time to resume on another master.
const silenceLimit = 10 * time.Second

// How often the local components are probed. Longer intervals delay the status, and shorter ones load the components.
const (
	probeInterval         = 5 * time.Second
	probeIntervalNotReady = 500 * time.Millisecond
	// A component that has failed for probeFastFor is probed less often. The machine may be overloaded, and probes add to that.
	probeFastFor         = time.Minute
	probeIntervalFailing = 2 * time.Second
)

var (
	errNoAnswerYet = reasons.Fail(reasons.APIServerSilent, "", errors.New("the API server has not answered yet"))
	errNotChecked  = reasons.Fail(reasons.NodeNotReady, "", errors.New("the node's components have not been checked yet"))
)

// Settings are what a Watcher needs to know about the node, besides its plan.
type Settings struct {
	Registers bool       // the kubelet registers a Node
	Address   netip.Addr // the node's own
}

// SettingsOf returns a node's settings.
func SettingsOf(n *node.Node) Settings {
	return Settings{Registers: n.Registers(), Address: n.Facts.Instance.PrivateIPv4}
}

// Watcher returns a watcher that follows the applied plan. Until a plan is applied, the watcher uses first.
func (t *Tracker) Watcher(s Settings, first *plan.Plan) *Watcher {
	return &Watcher{Tracker: t, settings: s, want: first}
}

// Watcher runs the probes that readiness depends on. It also makes the kubelet take changed static pods.
type Watcher struct {
	*Tracker
	settings Settings
	want     *plan.Plan

	silentSince  time.Time // when the API server stopped answering; zero while it answers
	failingSince time.Time // when a local component began to fail; zero while all work
	recorded     status.Node
	wait         *progress.Ongoing // set while the node is not ready
}

// Begin marks the node as not ready until a watcher has probed it. Call Begin before Booted, and before anything else sets OwnNode. Only
// the tracker's first call has an effect.
func (w *Watcher) Begin() {
	w.watched.Do(func() {
		if w.settings.Registers {
			w.OwnNode.Set(nil, errNoAnswerYet)
		}
		w.update(func(c *conditions) { c.setKubernetes(errNotChecked, false, time.Now()) })
	})
}

// Run records the node's readiness in the status until ctx ends. It can be called again, but only one watcher may run at a time.
func (w *Watcher) Run(ctx context.Context) {
	ctx = progress.WithWaits(ctx, w.Recorder)
	defer w.showWait(ctx, nil)

	for {
		want, applied, _ := w.Applied.Get()
		if want != nil {
			w.want = want
		}

		others, _, _ := w.Others.Get()
		_, podStarted := w.newPods.Results()
		nodeChanged := w.recordNode()
		round := &probe.Round{Machine: w.machine(w.settings, w.want, w.recorded)}
		found := append(round.Run(ctx, readinessProbes...), w.awaitBackup()...)
		if ctx.Err() != nil {
			return
		}

		obstacles := w.cleared.update(found)
		notReady := statusError(obstacles)
		outage := slices.ContainsFunc(obstacles, func(f Failure) bool { return f.Outage })
		w.showWait(ctx, notReady)
		w.update(func(c *conditions) { c.setKubernetes(notReady, outage, time.Now()) })

		w.staticPods.ReplaceStale(ctx, w.want.Node, round.CheckedPods(ctx))
		failing := slices.ContainsFunc(obstacles, func(f Failure) bool {
			return f.Probe == firstBackup || f.Probe != probe.Node && !f.Unknown
		})
		w.pause(ctx, w.nextProbe(failing), applied, nodeChanged, podStarted, probe.MastersAreDown(others))
		if ctx.Err() != nil {
			return
		}
	}
}

// nextProbe returns the time until the next probe. failing says that a component on this node fails. The Node does not count, because its
// changes end the pause anyway. So an outage of the masters does not make every other node probe faster.
func (w *Watcher) nextProbe(failing bool) time.Duration {
	if !failing {
		w.failingSince = time.Time{}
		return probeInterval
	}

	if w.failingSince.IsZero() {
		w.failingSince = time.Now()
	}
	if time.Since(w.failingSince) < probeFastFor {
		return probeIntervalNotReady
	}
	return probeIntervalFailing
}

// pause returns after interval, or when something that readiness depends on has changed. Most changes among the peers do not count.
func (w *Watcher) pause(ctx context.Context, interval time.Duration, applied, nodeChanged, podStarted <-chan struct{}, mastersWereDown bool) {
	timeout := time.After(interval)
	for {
		others, peersChanged, _ := w.Others.Get()
		if probe.MastersAreDown(others) != mastersWereDown {
			return
		}

		select {
		case <-peersChanged:
			continue
		case <-ctx.Done():
		case <-applied:
		case <-nodeChanged:
		case <-podStarted:
		case <-timeout:
		}
		return
	}
}

// recordNode writes the Node's state to the status. It returns a channel that is closed when the Node changes.
func (w *Watcher) recordNode() <-chan struct{} {
	if !w.settings.Registers {
		return nil
	}

	object, changed, err := w.OwnNode.Get()
	switch {
	case err == nil:
		w.silentSince = time.Time{}
	case w.silentSince.IsZero():
		w.silentSince = time.Now()
	}

	current := w.withCause(nodecontroller.Status(object, persistent(object, err, w.silentSince)))
	if !reflect.DeepEqual(current, w.recorded) {
		w.Recorder.SetNode(current)
		w.recorded = current
	}
	return changed
}

// persistent returns err, or nil if the API server's outage is so short that the last known Node is still valid.
func persistent(node *corev1.Node, err error, since time.Time) error {
	if node != nil && time.Since(since) < silenceLimit {
		return nil
	}
	return err
}

// showWait lists the wait for Kubernetes in the status while notReady is set.
func (w *Watcher) showWait(ctx context.Context, notReady error) {
	switch {
	case notReady == nil && w.wait != nil:
		w.wait.Done()
		w.wait = nil
	case notReady != nil && w.wait == nil:
		w.wait = progress.WaitingOn(ctx, "kubernetes", "the Node to be ready")
	}
	if notReady != nil {
		w.wait.Update(reasons.Message(notReady))
	}
}
