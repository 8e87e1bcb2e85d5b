package agent

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/display"
	"rekindle/agent/host"
	"rekindle/agent/log"
	"rekindle/agent/node"
	"rekindle/agent/nodes"
	"rekindle/agent/plan"
	"rekindle/agent/progress"
	"rekindle/agent/reasons"
	"rekindle/agent/restart"
	"rekindle/agent/sleep"
	"rekindle/agent/status"
)

const (
	// startedLimit is how long systemd waits for the Node once the plan's units are running. A unit ordered after the agent may install the
	// pod network, so a Node that is not ready must not block it.
	startedLimit = 30 * time.Second
	// joinLimit is how long a node counts as booting while not yet ready in Kubernetes. A minion may be waiting for the first master.
	joinLimit = 5 * time.Minute
	// lostLimit is how long a previously ready node may be not ready before it is degraded, so a kubelet restart raises no alarm.
	lostLimit = 30 * time.Second
)

// readiness is the state that determines whether the node is ready: its plan must be applied, and it must be ready in Kubernetes.
type readiness struct {
	applied    time.Time // when the plan's units started; zero during the boot
	plan       error     // why the last apply was not complete
	kubernetes error     // why the node is not ready in Kubernetes; nil if ready or not applicable
	lost       time.Time // when it stopped being ready there
	ready      bool      // the node has been ready
}

// evaluate returns the node's state and its cause. An empty state means no change.
func (s *readiness) evaluate(now time.Time) (status.State, error) {
	switch {
	case s.applied.IsZero():
		return "", nil
	case s.plan != nil:
		return status.StateDegraded, s.plan
	case s.kubernetes == nil:
		return status.StateReady, nil
	case s.ready && now.Sub(s.lost) < lostLimit:
		return "", nil
	case !s.ready && now.Sub(s.applied) < joinLimit:
		return status.StateBooting, s.kubernetes
	}
	return status.StateDegraded, s.kubernetes
}

// setKubernetes records why the node is not ready in Kubernetes, or nil if it is.
func (s *readiness) setKubernetes(err error, now time.Time) {
	if err != nil && s.kubernetes == nil {
		s.lost = now
	}
	s.kubernetes = err
}

// readinessTracker holds the node's readiness and what was last reported.
type readinessTracker struct {
	mu           sync.Mutex
	now          readiness
	lastReported string
	started      sync.Once
	node         *node.Node // as it booted
	boot         *progress.Timeline
}

// updateReadiness applies change and reports the resulting state if it is new.
func (a *Agent) updateReadiness(change func(*readiness)) {
	s := &a.tracker
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.now)
	if !s.now.applied.IsZero() && s.now.kubernetes == nil && !s.now.ready {
		s.now.ready = true
		a.ready(s.node, s.boot)
	}
	state, err := s.now.evaluate(time.Now())
	text := string(state)
	if err != nil {
		text += err.Error()
	}
	if state == "" || text == s.lastReported {
		return
	}
	s.lastReported = text
	switch state {
	case status.StateReady:
		a.Recorder.Ready()
	case status.StateBooting:
		a.Recorder.Booting("waiting for Kubernetes: " + reasons.Message(err))
	default:
		a.Recorder.Degrade(err)
		a.Logger.Warn("degraded", "error", err)
		if now := a.Recorder.Snapshot(); !s.now.ready {
			a.printConsole(display.ConsoleNotReady(now, time.Since(now.Boot.Started)), string(now.Reason))
		}
	}
}

// booted completes a boot. A non-nil err describes the part of the plan that was postponed.
func (a *Agent) booted(n *node.Node, timeline *progress.Timeline, err error) {
	a.tracker.node, a.tracker.boot = n, timeline
	late := a.queued(err)
	a.updateReadiness(func(s *readiness) { s.applied, s.plan = time.Now(), late })
	still := *n // the next apply changes it
	a.Background.Go(func() { a.wrapUp(&still, timeline, err == nil) })
	if a.Once {
		return
	}
	a.Spawn(func(ctx context.Context) {
		if sleep.For(ctx, startedLimit) == nil {
			a.started(n)
		}
	})
}

// ready announces that the node is ready. It is called once.
func (a *Agent) ready(n *node.Node, timeline *progress.Timeline) {
	a.Recorder.Ready()
	now := a.Recorder.Snapshot()
	a.printConsole(display.ConsoleReady(now, timeline), "ready")
	a.Logger.Info("ready", log.MessageID(log.MessageReady), "role", n.Want.Role, "instance", n.Facts.Instance.ID,
		"seconds", now.Boot.Seconds, "changes", len(n.Report.Changes))
	a.started(n)
}

// started notifies systemd, once, that the agent has started.
func (a *Agent) started(n *node.Node) {
	a.tracker.started.Do(func() {
		if err := a.Recorder.Sync(); err != nil { // units ordered after the agent may read the status immediately
			a.Logger.Warn("status", "error", err)
		}
		a.notify(host.Ready + "\nSTATUS=" + n.Want.Role + " of " + n.Want.Cluster)
	})
}

// checkReady returns an error if the Node is not ready or, on a master, if the control plane is unhealthy or the etcd member is still a
// learner. Reporting ready too early would let an instance refresh terminate the next master and lose quorum.
func (a *Agent) checkReady(ctx context.Context, want *plan.Plan, says status.Node) error {
	if err := a.Healthy(ctx, &node.Node{Want: want}); err != nil {
		return reasons.Fail(reasons.NodeNotReady, "read `crictl ps -a` and /var/log/pods on this node", fmt.Errorf("this node's control plane: %w", err))
	}
	// A boot waits until the member is a voter, unless the store becomes unavailable. Then etcd serves, and the member is promoted later.
	if cluster := a.Recorder.Snapshot().LearnerCluster(); cluster != "" {
		return reasons.Fail(reasons.NodeNotReady, "run `rekindle etcd members` on this node, and check that it reaches the store and the other masters",
			fmt.Errorf("etcd %s: this node's member does not vote yet", cluster))
	}
	if says.Ready {
		return nil
	}
	return reasons.Fail(says.Reason, says.Hint, errors.New(says.Message))
}

// queued turns restart.ErrQueued into a warning, since waiting behind other nodes is not a failure. It returns other errors unchanged.
func (a *Agent) queued(err error) error {
	if !errors.Is(err, restart.ErrQueued) {
		a.Recorder.Resolve(reasons.TurnAwaited)
		return err
	}
	a.Recorder.SetWarnings(reasons.TurnAwaited, "", reasons.Message(err))
	return nil
}

// silenceLimit is how long the last known Node stays valid, which gives a broken watch time to resume on another master.
const silenceLimit = 10 * time.Second

// How often the local components are probed: normally, and while the node is not ready.
const (
	nodeEvery = 10 * time.Second
	nodeSoon  = 500 * time.Millisecond
)

var errNotAsked = reasons.Fail(reasons.APISilent, "", errors.New("the API server has not answered yet"))

// watchNode records the Node's state and readiness in the status until ctx ends.
func (a *Agent) watchNode(ctx context.Context, n *node.Node) {
	ctx = progress.WithWaits(ctx, a.Recorder)
	var silent time.Time
	var told status.Node
	var wait *progress.Ongoing
	defer func() {
		if wait != nil {
			wait.Done()
		}
	}()
	for {
		node, changed, err := a.OwnNode.Get()
		switch {
		case err == nil:
			silent = time.Time{}
		case silent.IsZero():
			silent = time.Now()
		}
		says := nodes.Status(node, lasting(node, err, silent))
		if !reflect.DeepEqual(says, told) {
			a.Recorder.SetNode(says)
			told = says
		}
		missing := a.checkReady(ctx, n.Want, says)
		switch {
		case missing == nil && wait != nil:
			wait.Done()
			wait = nil
		case missing != nil && wait == nil:
			wait = progress.WaitingOn(ctx, "kubernetes", "the Node to be ready")
		}
		if missing != nil {
			wait.Update(reasons.Message(missing))
		}
		a.updateReadiness(func(s *readiness) { s.setKubernetes(missing, time.Now()) })
		every := nodeEvery
		if missing != nil {
			every = nodeSoon
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(every):
		}
	}
}

// lasting returns err, or nil if the API server's outage is so short that the last known Node is still valid.
func lasting(node *corev1.Node, err error, since time.Time) error {
	if node != nil && time.Since(since) < silenceLimit {
		return nil
	}
	return err
}
