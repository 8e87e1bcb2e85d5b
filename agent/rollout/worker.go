package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/store"
)

// The annotations of a worker's Node. The leading master writes AnnotationTurn. The node writes the others, which its kubelet's
// certificate allows.
const (
	AnnotationReport  = "rekindle/report"  // Report, without Request and Refused
	AnnotationRestart = "rekindle/restart" // Request
	AnnotationRefused = "rekindle/refused" // Verdict
	AnnotationTurn    = "rekindle/turn"    // Reply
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

// drains reports whether the turn has begun, and the node may not restart yet.
func (r Reply) drains() bool { return !r.Since.IsZero() && r.Granted.IsZero() }

// replyTo returns a Node's reply to a request, or the zero value.
func replyTo(n *corev1.Node, request *Request) Reply {
	if reply := nodecontroller.Annotated[Reply](n, AnnotationTurn); reply != nil && request != nil && reply.For.Equal(request.Asked) {
		return *reply
	}
	return Reply{}
}

const (
	// postAfter is how long a worker that cannot reach an API server waits before it reports through the store.
	postAfter = time.Minute

	unanswered = "the masters have not answered"
)

// Link is a worker's connection to the masters at one moment.
type Link struct {
	Name      string        // of its Node
	Registers bool          // its kubelet makes a Node
	Patience  time.Duration // timeouts.turn
	Records   store.Records
	Own       *corev1.Node // nil if there is none
	OwnError  error        // why Own is unknown
	Patch     func(ctx context.Context, name string, patch map[string]any) error
}

// Worker carries the reports of a node that is no server to the masters, and their answers back.
type Worker struct {
	Follower *Follower

	unreachable time.Time // since when it cannot report through its Node
	posted      Report    // its last report in the store
	postedFor   string    // the publication that this was about
}

// Report implements Cluster.Report. It reports through the node's Node, or through the store if it has none that it can reach.
func (w *Worker) Report(ctx context.Context, l Link, own Report, v View) Answer {
	own = own.bounded()
	asks := own.Request != nil
	notReady := l.Registers && l.OwnError == nil && !nodecontroller.Status(l.Own, nil).Ready
	if asks && own.Request.AnyTime && notReady {
		return Answer{Granted: true} // it has nothing to lose, and the restart may mend it
	}
	if err := l.annotate(ctx, own); err != nil {
		return w.reportCutOff(ctx, l, own, v, err)
	}

	w.unreachable = time.Time{}
	reply := replyTo(l.Own, own.Request)
	return Answer{Granted: !reply.Granted.IsZero(), Waits: reply.Waits}
}

// reportCutOff reports for a node that cannot write to a Node.
func (w *Worker) reportCutOff(ctx context.Context, l Link, own Report, v View, why error) Answer {
	if w.unreachable.IsZero() {
		w.unreachable = time.Now()
	}
	cutOffFor := func(d time.Duration) bool { return !l.Registers || time.Since(w.unreachable) > d }
	// Without masters that read the store, the change may be the only way for the node to reach an API server again.
	unattended := own.Request != nil && (!v.Record.Attended || own.Request.AnyTime)
	hasNews := !l.Registers || own.Request != nil || w.posted.Request != nil

	switch {
	case unattended && cutOffFor(l.Patience):
		return Answer{Granted: true}
	case v.Record.Attended && hasNews && cutOffFor(postAfter):
		return w.post(ctx, l, own, v)
	}
	return Answer{Waits: "cannot ask the masters for a turn: " + why.Error()}
}

// annotate writes the parts of a report that the Node does not have yet.
func (l Link) annotate(ctx context.Context, own Report) error {
	if l.OwnError != nil || l.Own == nil {
		return cmp.Or(l.OwnError, errors.New("this node has no Node"))
	}
	patch := reportPatch(l.Own, own)
	if len(patch) == 0 {
		return nil
	}
	return l.Patch(ctx, l.Own.Name, object{"metadata": object{"annotations": patch}})
}

type object = map[string]any

// reportPatch returns the annotations that must change for a Node to carry a report. A nil value removes one.
func reportPatch(self *corev1.Node, own Report) object {
	rest := own
	rest.Request, rest.Refused = nil, nil
	wanted := map[string]string{AnnotationReport: encode(&rest), AnnotationRestart: encode(own.Request), AnnotationRefused: encode(own.Refused)}

	patch := object{}
	for name, text := range wanted {
		switch text {
		case self.Annotations[name]:
		case "":
			patch[name] = nil
		default:
			patch[name] = text
		}
	}
	return patch
}

// encode returns a value as JSON, or "" for nil.
func encode[T any](value *T) string {
	data, err := json.Marshal(value)
	if value == nil || err != nil {
		return ""
	}
	return string(data)
}
