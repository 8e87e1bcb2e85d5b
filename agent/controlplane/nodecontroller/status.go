package nodecontroller

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// Status summarises this node's Node, or its absence, for the operator. err is the API error, if any, in which case node is the last
// known state or nil.
func Status(node *corev1.Node, err error) status.Node {
	var s status.Node
	if node != nil {
		s.Unschedulable = node.Spec.Unschedulable
		for _, t := range node.Spec.Taints {
			s.Taints = append(s.Taints, t.ToString())
		}
		for _, c := range node.Status.Conditions {
			s.Conditions = append(s.Conditions, status.Condition{Type: string(c.Type), Status: string(c.Status), Reason: c.Reason,
				Message: c.Message, Since: c.LastTransitionTime.Time})
		}
	}
	s.Reason, s.Message = notReadyReason(node, err)
	s.Ready, s.Hint = s.Reason == "", s.Reason.Hint()
	return s
}

// notReadyReason returns the reason why a Node cannot accept pods, or "".
func notReadyReason(node *corev1.Node, err error) (reasons.Reason, string) {
	switch {
	case apierrors.IsUnauthorized(err), apierrors.IsForbidden(err):
		return reasons.NodeRefused, err.Error()
	case err != nil:
		return reasons.APIServerSilent, err.Error()
	case node == nil:
		return reasons.NodeNotRegistered, "the API server has no Node of this name"
	}
	if !ready(node) {
		text := "it has no Ready condition yet"
		for _, c := range node.Status.Conditions {
			if c.Type == corev1.NodeReady {
				text = c.Message
			}
		}
		if strings.Contains(text, "NetworkReady=false") || strings.Contains(text, "cni plugin") { // containerd's error, relayed by the kubelet
			return reasons.NodeNetworkNotReady, text
		}
		return reasons.NodeNotReady, text
	}
	if uninitialised(node) {
		return reasons.NodeUninitialized, "it has the taint " + taintUninitialised
	}
	return "", ""
}
