// Package probe has the one list of what the agent checks on a node. A probe passes, fails or is unknown, and decides nothing.
// Three policies choose from the list and act on the results: readiness and trials (package readiness), and health checks (package repair).
//
// To add a probe, add it to the list in list.go, to the policies that use it, and to docs/explanations/health.md.
package probe

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"rekindle/agent/kubelet"
	"rekindle/agent/status/reasons"
)

// Failure is a component whose probe has not passed.
type Failure struct {
	Component string // stable name: "kubelet.service", "pod kube-proxy", "etcd main", "API server", "Node", "Service", or a warning's reason
	Why       string // the component's own error, one line
	Shared    bool   // the component can fail because of other nodes or an outage
	Unknown   bool   // its probe has no result for the applied plan
	Skipped   bool   // with Unknown: the probe cannot be carried out; a trial waits for it only if it ran before
	Certain   bool   // the cause is on this node, and waiting does not end it
	Outage    bool   // the cluster is down, as far as this node can tell
	Minor     bool   // the node can be ready nevertheless; the policy of trials sets it
	Extra     bool   // it is a static pod other than etcd and the API server
	Starts    int    // for a static pod whose container has exited: how often it was started (CRI attempt + 1); otherwise 0

	// MachineFault is set if the machine's disk or memory fails at the same time. The policy of trials sets it.
	MachineFault bool

	Probe  Name           // the probe that found it
	Reason reasons.Reason // for the status; empty means NodeNotReady
	Hint   string         // what the operator can do; may be empty
}

// The components that callers treat specially.
const (
	ComponentNode    = "Node"    // this node's Node in Kubernetes
	ComponentEtcd    = "etcd "   // followed by the cluster's name: its member on this node
	ComponentRuntime = "runtime" // the start of a new pod on the host's network
	ComponentPod     = "new pod" // the start of a new pod on the pod network
	ComponentService = "Service" // the `kubernetes` Service, as reached from this node and from a new pod
)

// ErrUnknown marks the error of a probe that neither passed nor failed.
var ErrUnknown = errors.New("not known")

// Round is one run of probes on a machine. The probes share what they have read.
type Round struct {
	Machine

	podsOnce sync.Once
	pods     []kubelet.Pod
}

// Run runs the named probes that the machine has. They run at once, so a probe that hangs does not delay the others. Run returns the
// failures in dependency order, so the first failure is the likely cause.
func (r *Round) Run(ctx context.Context, names ...Name) []Failure {
	found := make([][]Failure, len(list))
	var running sync.WaitGroup
	for i, p := range list {
		if !slices.Contains(names, p.name) || !p.when(r.Machine) {
			continue
		}
		running.Go(func() {
			for _, f := range p.run(r, ctx) {
				f.Probe, f.Why = p.name, strings.Join(strings.Fields(f.Why), " ")
				found[i] = append(found[i], f)
			}
		})
	}

	running.Wait()
	return slices.Concat(found...)
}

// Run runs the named probes in a Round of their own.
func (m Machine) Run(ctx context.Context, names ...Name) []Failure {
	return (&Round{Machine: m}).Run(ctx, names...)
}

// Has reports whether a probe applies to the machine.
func (m Machine) Has(name Name) bool {
	return slices.ContainsFunc(list, func(p probe) bool { return p.name == name && p.when(m) })
}

// single makes a probe of a function that checks one component.
func single(component string, check func(*Machine, context.Context) error) func(*Round, context.Context) []Failure {
	return func(r *Round, ctx context.Context) []Failure {
		err := check(&r.Machine, ctx)
		if err == nil {
			return nil
		}
		unknown := errors.Is(err, ErrUnknown)
		why := strings.TrimPrefix(err.Error(), ErrUnknown.Error()+": ")
		return []Failure{{Component: component, Why: why, Unknown: unknown, Skipped: unknown}}
	}
}
