package readiness

import (
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// withCause replaces the kubelet's message about a missing pod network with the cause and the remedy, if the agent knows them.
func (t *Tracker) withCause(own status.Node) status.Node {
	if own.Reason != reasons.NodeNetworkNotReady {
		return own
	}
	for _, w := range t.Recorder.Snapshot().Warnings {
		if w.Reason == reasons.PodNetworkMissing {
			own.Message, own.Hint = w.Message, w.Hint
		}
	}
	return own
}
