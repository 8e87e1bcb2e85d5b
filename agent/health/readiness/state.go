package readiness

import (
	"time"

	"rekindle/agent/status"
)

const (
	// joinLimit is how long a node counts as booting while not yet ready in Kubernetes. A minion may be waiting for the first master.
	joinLimit = 5 * time.Minute
	// lostLimit is how long a previously ready node may be not ready before it is degraded, so a kubelet restart raises no alarm.
	// It does not apply while the cluster is down.
	lostLimit = 30 * time.Second
)

// conditions determine whether the node is ready: its plan must be applied, and it must be ready in Kubernetes.
type conditions struct {
	applied    time.Time // when the plan's units started; zero during the boot
	plan       error     // why the last apply was not complete
	soak       error     // what has failed during the soak of a new node
	kubernetes error     // why the node is not ready in Kubernetes; nil if ready or not applicable
	lost       time.Time // when the node stopped being ready in Kubernetes
	outage     bool      // the cluster has been down at some time since the time in lost
	ready      bool      // the node has been ready
}

// evaluate returns the node's state and its cause. An empty state means no change.
func (c *conditions) evaluate(now time.Time) (status.State, error) {
	switch {
	case c.applied.IsZero():
		return "", nil
	case c.plan != nil:
		return status.StateDegraded, c.plan
	case c.soak != nil:
		return status.StateDegraded, c.soak
	case c.kubernetes == nil:
		return status.StateReady, nil
	case c.ready && !c.outage && now.Sub(c.lost) < lostLimit:
		return "", nil
	case !c.ready && now.Sub(c.applied) < joinLimit:
		return status.StateBooting, c.kubernetes
	}
	return status.StateDegraded, c.kubernetes
}

// setKubernetes records why the node is not ready in Kubernetes, or nil if it is. outage means that the cluster is down.
func (c *conditions) setKubernetes(err error, outage bool, now time.Time) {
	if err != nil && c.kubernetes == nil {
		c.lost = now
	}
	c.kubernetes = err
	c.outage = err != nil && (outage || c.outage)
}
