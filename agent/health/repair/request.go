package repair

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube"
	"rekindle/agent/status/reasons"
)

// replaceRequest returns the reason to replace this node, or nil. It ignores checks that have never passed with this publication:
// they would also fail on a new machine with the same image and configuration.
func (w *Watcher) replaceRequest(all []*checkState) *nodecontroller.ReplaceRequest {
	h := w.Health
	for _, c := range all {
		incurable := c.fails() && time.Since(c.since) >= h.ReplaceAfter && !w.restartable(c)
		newMachineHelps := c.Replace && c.hasPassed
		if incurable && newMachineHelps && h.Does(config.HealthReplace) {
			return &nodecontroller.ReplaceRequest{Check: c.Name, Since: c.since.UTC().Truncate(time.Second)}
		}
	}
	return nil
}

// open returns a client for this node's Node. A master whose API server is down must report that through another master.
func (w *Watcher) open() (*kube.Client, error) {
	if w.apiDown {
		return w.AnyServer()
	}
	return w.OwnServer()
}

// ownNode returns this node's Node, or nil if there is none.
func (w *Watcher) ownNode(ctx context.Context) (*corev1.Node, error) {
	if !w.apiDown {
		own, _, err := w.OwnNode.Get()
		return own, err
	}
	client, err := w.open()
	if err != nil {
		return nil, err
	}
	return kube.Get[corev1.Node](ctx, client, kube.Nodes, "", w.Want.Node)
}

// requestReplacement sets or clears the request on this node's Node, and records the masters' answer in the status.
func (w *Watcher) requestReplacement(ctx context.Context, request *nodecontroller.ReplaceRequest) {
	own, err := w.ownNode(ctx)
	answer := "the masters have not answered yet"
	switch {
	case err != nil:
		answer = "the API server does not answer, so the masters cannot see the request"
	case own == nil:
		answer = "it has no Node, so the masters cannot see the request"
	case own.Annotations[nodecontroller.AnnotationReplacement] != "":
		answer = own.Annotations[nodecontroller.AnnotationReplacement]
	}
	if request == nil {
		w.Recorder.Resolve(reasons.ReplacementAsked)
	} else {
		w.Recorder.SetWarnings(reasons.ReplacementAsked, "", fmt.Sprintf("%s has been failing since %s: %s", request.Check, clock(request.Since), answer))
	}
	if own == nil || err != nil {
		return
	}
	if showsRequest(own, request) {
		return
	}
	client, err := w.open()
	if err == nil {
		err = nodecontroller.RequestReplacement(ctx, client, own.Name, request)
	}
	if err != nil {
		w.Logger.Info("health: cannot update this node's replacement request", "error", err)
	}
}

// showsRequest reports whether a Node has this request already. A nil request matches a Node without the annotation.
func showsRequest(own *corev1.Node, request *nodecontroller.ReplaceRequest) bool {
	if request == nil {
		return own.Annotations[nodecontroller.AnnotationReplace] == ""
	}
	was := nodecontroller.ReplaceRequestOf(own)
	return was != nil && was.Check == request.Check && was.Since.Equal(request.Since)
}
