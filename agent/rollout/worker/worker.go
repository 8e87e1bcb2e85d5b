// Package worker carries a worker's reports to the masters: through its Node, or through the store if it reaches no API server.
package worker

import (
	"cmp"
	"context"
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
)

// postAfter is how long a worker that cannot reach an API server waits before it reports through the store.
const postAfter = time.Minute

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

// Reporter carries a worker's reports to the masters, and brings their answers back.
type Reporter struct {
	// Awaits reports whether a request is for a turn that the node has not begun.
	Awaits func(*record.Request) bool

	unreachable time.Time         // when the worker first failed to report through its Node
	posted      record.NodeReport // its last report in the store
	postedFor   string            // the publication under which that report is stored
}

// Report implements follower.Cluster.Report. It reports through the worker's Node, or through the store if the worker cannot
// reach a Node.
func (w *Reporter) Report(ctx context.Context, l Link, own record.NodeReport, v record.View) record.Answer {
	own = own.Bounded()
	asks := own.Request != nil
	notReady := l.Registers && l.OwnError == nil && !nodecontroller.Status(l.Own, nil).Ready
	if asks && own.Request.AnyTime && notReady {
		return record.Answer{Granted: true} // the node has nothing to lose, and the restart may mend it
	}
	if err := l.annotate(ctx, own); err != nil {
		return w.reportCutOff(ctx, l, own, v, err)
	}

	w.unreachable = time.Time{}
	reply := annotation.ReplyTo(l.Own, own.Request)
	return record.Answer{Granted: !reply.Granted.IsZero(), Waits: reply.Waits}
}

// reportCutOff reports for a node that cannot write to a Node.
func (w *Reporter) reportCutOff(ctx context.Context, l Link, own record.NodeReport, v record.View, why error) record.Answer {
	if w.unreachable.IsZero() {
		w.unreachable = time.Now()
	}
	cutOffFor := func(d time.Duration) bool { return !l.Registers || time.Since(w.unreachable) > d }
	// Without masters that read the store, the change may be the only way for the node to reach an API server again.
	unattended := own.Request != nil && (!v.Record.Attended || own.Request.AnyTime)
	hasNews := !l.Registers || own.Request != nil || w.posted.Request != nil

	switch {
	case unattended && cutOffFor(l.Patience):
		return record.Answer{Granted: true}
	case v.Record.Attended && hasNews && cutOffFor(postAfter):
		return w.post(ctx, l, own, v)
	}
	return record.Answer{Waits: "cannot ask the masters for a turn: " + why.Error()}
}

// annotate writes the parts of a report that the Node does not have yet.
func (l Link) annotate(ctx context.Context, own record.NodeReport) error {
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
func reportPatch(self *corev1.Node, own record.NodeReport) object {
	rest := own
	rest.Request, rest.Refused = nil, nil
	wanted := map[string]string{
		annotation.Report:  annotation.Encode(&rest),
		annotation.Restart: annotation.Encode(own.Request),
		annotation.Refused: annotation.Encode(own.Refused),
	}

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
