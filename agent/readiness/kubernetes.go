package readiness

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/node"
	"rekindle/agent/nodes"
	"rekindle/agent/plan"
	"rekindle/agent/progress"
	"rekindle/agent/reasons"
	"rekindle/agent/status"
)

// silenceLimit is how long the last known Node stays valid, which gives a broken watch time to resume on another master.
const silenceLimit = 10 * time.Second

// How often the local components are probed: normally, and while the node is not ready.
const (
	probeInterval         = 10 * time.Second
	probeIntervalNotReady = 500 * time.Millisecond
)

var errNoAnswerYet = reasons.Fail(reasons.APIServerSilent, "", errors.New("the API server has not answered yet"))

// WatchNode makes readiness depend on this node's Node in Kubernetes, and follows it in the background.
func (t *Tracker) WatchNode(n *node.Node) {
	t.OwnNode.Set(nil, errNoAnswerYet)
	t.update(func(c *conditions) { c.setKubernetes(errNoAnswerYet, time.Now()) })
	t.Spawn(func(ctx context.Context) { t.watch(ctx, n) })
}

// watch records the Node's state and readiness in the status until ctx ends.
func (t *Tracker) watch(ctx context.Context, n *node.Node) {
	ctx = progress.WithWaits(ctx, t.Recorder)
	var silentSince time.Time
	var recorded status.Node
	var wait *progress.Ongoing
	defer func() {
		if wait != nil {
			wait.Done()
		}
	}()
	for {
		node, changed, err := t.OwnNode.Get()
		switch {
		case err == nil:
			silentSince = time.Time{}
		case silentSince.IsZero():
			silentSince = time.Now()
		}
		current := nodes.Status(node, persistent(node, err, silentSince))
		if !reflect.DeepEqual(current, recorded) {
			t.Recorder.SetNode(current)
			recorded = current
		}
		notReady := t.checkReady(ctx, n.Want, current)
		switch {
		case notReady == nil && wait != nil:
			wait.Done()
			wait = nil
		case notReady != nil && wait == nil:
			wait = progress.WaitingOn(ctx, "kubernetes", "the Node to be ready")
		}
		if notReady != nil {
			wait.Update(reasons.Message(notReady))
		}
		t.update(func(c *conditions) { c.setKubernetes(notReady, time.Now()) })
		interval := probeInterval
		if notReady != nil {
			interval = probeIntervalNotReady
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(interval):
		}
	}
}

// persistent returns err, or nil if the API server's outage is so short that the last known Node is still valid.
func persistent(node *corev1.Node, err error, since time.Time) error {
	if node != nil && time.Since(since) < silenceLimit {
		return nil
	}
	return err
}

// checkReady returns an error if the Node is not ready or, on a master, if the control plane is unhealthy or the etcd member is still a
// learner. Reporting ready too early would let an instance refresh terminate the next master and lose quorum.
func (t *Tracker) checkReady(ctx context.Context, want *plan.Plan, current status.Node) error {
	if err := t.Healthy(ctx, &node.Node{Want: want}); err != nil {
		return reasons.Fail(reasons.NodeNotReady, "read `crictl ps -a` and /var/log/pods on this node", fmt.Errorf("this node's control plane: %w", err))
	}
	// A boot waits until the member is a voter, unless the store becomes unavailable. Then etcd serves, and the member is promoted later.
	if cluster := t.Recorder.Snapshot().LearnerCluster(); cluster != "" {
		return reasons.Fail(reasons.NodeNotReady, "run `rekindle etcd members` on this node, and check that it reaches the store and the other masters",
			fmt.Errorf("etcd %s: this node's member is still a learner", cluster))
	}
	if current.Ready {
		return nil
	}
	return reasons.Fail(current.Reason, current.Hint, errors.New(current.Message))
}
