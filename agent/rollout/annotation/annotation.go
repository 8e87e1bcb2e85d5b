// Package annotation has the Node annotations through which a worker and the leading master talk about turns.
package annotation

import (
	"encoding/json"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/rollout/record"
)

// The annotations of a worker's Node. The leading master writes Turn. The worker writes the others, which its kubelet's
// certificate allows.
const (
	Report  = "rekindle/report"  // record.NodeReport, without Request and Refused
	Restart = "rekindle/restart" // record.Request
	Refused = "rekindle/refused" // record.NodeRefusal
	Turn    = "rekindle/turn"    // Reply
)

// Reply is an Answer in a Node's annotation.
type Reply struct {
	For     time.Time `json:"for"` // Request.Asked, since a node may change its request
	Waits   string    `json:"waits,omitempty"`
	Refused string    `json:"refused,omitempty"` // the publication, if it is refused
	// Since is when the turn began, and Granted is when the node may restart. The drain happens in between.
	Since    time.Time `json:"since,omitzero"`
	Granted  time.Time `json:"granted,omitzero"`
	Cordoned bool      `json:"cordoned,omitempty"` // the master has cordoned the Node, and must uncordon it
}

// Drains reports whether the turn has begun, and the node may not restart yet.
func (r Reply) Drains() bool { return !r.Since.IsZero() && r.Granted.IsZero() }

// ReplyTo returns a Node's reply to a request, or the zero value.
func ReplyTo(n *corev1.Node, request *record.Request) Reply {
	if reply := nodecontroller.Annotated[Reply](n, Turn); reply != nil && request != nil && reply.For.Equal(request.Asked) {
		return *reply
	}
	return Reply{}
}

// Encode returns a value as JSON, or "" for nil.
func Encode[T any](value *T) string {
	data, err := json.Marshal(value)
	if value == nil || err != nil {
		return ""
	}
	return string(data)
}
