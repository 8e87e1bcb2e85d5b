package status

import (
	"strings"
	"time"

	"rekindle/agent/status/reasons"
)

// Node is the state of this node's Kubernetes Node object.
type Node struct {
	Ready         bool           `json:"ready"`             // Kubernetes considers it ready, and schedules pods on it
	Since         time.Time      `json:"since"`             // when that last changed
	Reason        reasons.Reason `json:"reason,omitempty"`  // why it is not ready; see docs/reference/reasons.md
	Message       string         `json:"message,omitempty"` // the reason in words
	Hint          string         `json:"hint,omitempty"`    // what to do
	Unschedulable bool           `json:"unschedulable"`     // it is cordoned
	Taints        []string       `json:"taints"`            // its taints, as `key=value:effect`
	Conditions    []Condition    `json:"conditions"`        // the Node's conditions
}

// Condition is a Node condition.
type Condition struct {
	Type    string    `json:"type"`              // the condition, such as `Ready` or `DiskPressure`
	Status  string    `json:"status"`            // `True`, `False` or `Unknown`
	Reason  string    `json:"reason,omitempty"`  // the reason that the kubelet reports
	Message string    `json:"message,omitempty"` // the reason in words
	Since   time.Time `json:"since"`             // when it last changed
}

// SetNode records the Node's state. Since is preserved while Ready and Reason are unchanged. Pressure conditions raise a warning, because
// they make the kubelet evict pods.
func (r *Recorder) SetNode(n Node) {
	n = sanitizedCopy(n, nodeTextLimit)
	var pressure []string
	for _, c := range n.Conditions {
		if strings.HasSuffix(c.Type, "Pressure") && c.Status == "True" {
			pressure = append(pressure, c.Type+": "+c.Message)
		}
	}
	r.update(func(s *Status) {
		n.Since = time.Now()
		if was := s.Node; was != nil && was.Ready == n.Ready && was.Reason == n.Reason {
			n.Since = was.Since
		}
		s.Node = &n
		s.updateWarning(reasons.NodePressure, "", "", strings.Join(pressure, "; "))
	})
}

// Check is the result of one of the node's health checks.
type Check struct {
	Name    string    `json:"name"`              // the check's name; see docs/explanations/health.md
	State   string    `json:"state"`             // `ok`, `failed`, or `unknown` if the check was inconclusive
	Message string    `json:"message,omitempty"` // what is wrong, or why there is no result
	Since   time.Time `json:"since"`             // when it entered that state
}

// The states of a check.
const (
	CheckOK      = "ok"
	CheckFailed  = "failed"
	CheckUnknown = "unknown" // the check was inconclusive
)

// Sanitized returns the check for display, with its message on one line, truncated and without secrets.
func (c Check) Sanitized() Check {
	c.Message = sanitize(c.Message, checkTextLimit)
	return c
}

// SetHealth replaces the list of health checks.
func (r *Recorder) SetHealth(checks []Check) {
	r.update(func(s *Status) { s.Health = sanitizedCopy(checks, checkTextLimit) })
}

// Healing has the settings under `health` that the agent runs with. They may come from user-data.
type Healing struct {
	Mode         string  `json:"mode"`         // `health.mode`
	ReplaceAfter float64 `json:"replaceAfter"` // `health.replaceAfter`, in seconds
}

// SetHealing records those settings. nil withdraws them.
func (r *Recorder) SetHealing(now *Healing) {
	r.update(func(s *Status) { s.Healing = now })
}

// Network describes the node's pod network.
type Network struct {
	Mode   string   `json:"mode"`             // `vpc`, `overlay` or `none`
	Pods   []string `json:"pods"`             // the networks of this node's pods, once they are known
	Config string   `json:"config,omitempty"` // the CNI configuration that containerd uses, if there is one
	// Capacity is how many nodes `kubernetes.podCIDRs` holds, in the mode `overlay`.
	Capacity int `json:"capacity,omitempty"`
}

// SetNetwork records the pod network. The caller must not modify n afterwards. A non-nil err warns that pods get no addresses or the
// wrong ones; nil clears the warning.
func (r *Recorder) SetNetwork(n Network, err error) {
	r.update(func(s *Status) { s.Network = &n })
	r.warnOrResolve(reasons.PodNetworkMissing, err)
}
