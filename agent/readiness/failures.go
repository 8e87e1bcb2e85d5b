package readiness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/kms"
	"rekindle/agent/node"
	"rekindle/agent/nodecontroller"
	"rekindle/agent/plan"
	"rekindle/agent/reasons"
)

// Failure is a component of the node that does not work.
type Failure struct {
	Component string // stable name: "kubelet.service", "pod kube-proxy", "etcd main", "API server", "Node", "Service", or a warning's reason
	Why       string // the component's own error, one line
	Shared    bool   // it can fail because of other nodes or an outage
	Unknown   bool   // its probe has no result for the applied plan
	Certain   bool   // the cause is on this node, and waiting does not end it
	Minor     bool   // the node can be ready nevertheless
	Extra     bool   // it is a static pod other than etcd and the API server
	Starts    int    // for a static pod whose container has exited: how often it was started (CRI attempt + 1); otherwise 0
}

// The components that callers treat specially.
const (
	ComponentNode    = "Node"    // this node's Node in Kubernetes
	ComponentEtcd    = "etcd "   // followed by the cluster's name: its member on this node
	ComponentRuntime = "runtime" // the start of a new pod on the host's network
	ComponentPod     = "new pod" // the start of a new pod on the pod network
	ComponentService = "Service" // the `kubernetes` Service, as reached from this node
)

// Failures returns the components of n.Want that do not work, or nothing if all work. They are in dependency order, so the first is the
// likely cause. It is safe for concurrent use.
func (t *Tracker) Failures(ctx context.Context, n *node.Node) []Failure {
	var units, plugin, service []Failure
	var checks sync.WaitGroup
	checks.Go(func() { units = t.unitFailures(ctx, n.Want) })
	checks.Go(func() { plugin = t.kmsFailures(ctx, n.Want) })
	checks.Go(func() { service = t.serviceFailures(ctx, n) })
	local := t.checkComponents(ctx, n)
	checks.Wait()

	var own []problem
	if n.Registers() {
		object, _, err := t.OwnNode.Get()
		own = t.nodeProblems(n.Want, nodecontroller.Status(object, err))
	}

	all := slices.Concat(minor(units), failuresOf(local.controlPlane), minor(plugin), failuresOf(own), failuresOf(local.otherPods),
		minor(t.agentFailures()), minor(t.forwardingFailures(n.Want)), minor(service))
	for i := range all {
		all[i].Why = oneLine(all[i].Why)
	}
	return all
}

func minor(failures []Failure) []Failure {
	for i := range failures {
		failures[i].Minor = true
	}
	return failures
}

// forwardingFailures checks that the kernel forwards the packets of pods, in at least one IP family.
func (t *Tracker) forwardingFailures(want *plan.Plan) []Failure {
	v4, err := t.Host.Read("/proc/sys/net/ipv4/ip_forward")
	v6, _ := t.Host.Read("/proc/sys/net/ipv6/conf/all/forwarding")
	ipv4 := want.Network != nil && slices.ContainsFunc(want.Network.Pods, func(p netip.Prefix) bool { return p.Addr().Is4() })
	if err != nil || !node.HasKubelet(want) || string(v4) != "0\n" || !ipv4 && string(v6) == "1\n" {
		return nil
	}
	return []Failure{{Component: "forwarding", Why: "net.ipv4.ip_forward is 0, so pods have no network"}}
}

// unitTimeout bounds the queries for the units' states.
const unitTimeout = 5 * time.Second

// unitFailures returns the plan's units that should run and do not.
func (t *Tracker) unitFailures(ctx context.Context, want *plan.Plan) (all []Failure) {
	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()

	for _, u := range want.Units {
		if u.State != plan.Started {
			continue
		}
		state, err := t.Units.State(ctx, u.Name)
		if err == nil && !state.Works() {
			err = t.unitError(ctx, u.Name, state)
		}
		if err != nil {
			all = append(all, Failure{Component: u.Name, Why: err.Error()})
		}
	}
	return all
}

// unitLogs is the optional part of apply.Units that explains a unit's failure. Cause returns "" if the log has no explanation.
type unitLogs interface {
	Cause(ctx context.Context, name string) string
}

// unitError returns the error that a crashed unit has logged, or else the unit's state.
func (t *Tracker) unitError(ctx context.Context, name string, state apply.UnitState) error {
	logs, hasLogs := t.Units.(unitLogs)
	crashed := state.Active == "failed" || state.Sub == "auto-restart"
	if hasLogs && crashed {
		if cause := logs.Cause(ctx, name); cause != "" {
			return errors.New(cause)
		}
	}
	return fmt.Errorf("it is %s (%s); read `journalctl -u %s`", state.Active, state.Sub, name)
}

// kmsFailures checks that the KMS key for Secrets works.
func (t *Tracker) kmsFailures(ctx context.Context, want *plan.Plan) []Failure {
	runs := slices.ContainsFunc(want.Units, func(u plan.Unit) bool { return u.Name == kms.Unit && u.State == plan.Started })
	if !runs || t.simulated() {
		return nil
	}
	if err := kms.Healthy(ctx, kms.Socket); err != nil {
		return []Failure{{Component: "KMS plugin", Why: err.Error(), Shared: true}}
	}
	return nil
}

// agentServices are the warnings that mean that one of the agent's own services is down. Only gossip depends on the store, for its keys.
var agentServices = []reasons.Reason{reasons.JoinNotServed, reasons.MetricsNotServed, reasons.GossipOff, reasons.APIProxyOff}

// agentFailures returns the agent's own services that are down.
func (t *Tracker) agentFailures() (all []Failure) {
	warnings := t.Recorder.Snapshot().Warnings
	for _, reason := range agentServices {
		for _, w := range warnings {
			if w.Reason == reason {
				all = append(all, Failure{Component: string(reason), Why: w.Message, Shared: reason == reasons.GossipOff})
			}
		}
	}
	return all
}

// The Service leads to any of the API servers, and one of them may just have stopped. So a connection is tried several times.
const (
	serviceTries   = 3
	serviceTimeout = 700 * time.Millisecond // for each try
)

// serviceFailures checks that kube-proxy's rules lead to an API server.
func (t *Tracker) serviceFailures(ctx context.Context, n *node.Node) []Failure {
	address, ok := serviceAddress(n)
	if !ok || t.simulated() {
		return nil
	}
	return connectToService(ctx, address, (&net.Dialer{Timeout: serviceTimeout}).DialContext)
}

// serviceAddress returns the address of the `kubernetes` Service, if the plan has kube-proxy.
func serviceAddress(n *node.Node) (netip.AddrPort, bool) {
	proxied := slices.ContainsFunc(n.Want.Files, func(f plan.File) bool { return f.Path == "/etc/kubernetes/manifests/kube-proxy.yaml" })
	networks := n.Services
	if !proxied || len(networks) == 0 {
		return netip.AddrPort{}, false
	}
	first, err := netip.ParsePrefix(networks[0])
	return netip.AddrPortFrom(first.Masked().Addr().Next(), 443), err == nil
}

func connectToService(ctx context.Context, address netip.AddrPort, dial func(context.Context, string, string) (net.Conn, error)) []Failure {
	var last error
	for range serviceTries {
		conn, err := dial(ctx, "tcp", address.String())
		if err == nil {
			conn.Close()
			return nil
		}
		last = err
	}
	why := fmt.Sprintf("the Service `kubernetes` does not answer: %v; read kube-proxy's log in /var/log/pods", last)
	return []Failure{{Component: ComponentService, Why: why, Shared: true}}
}

// simulated reports whether the node is a directory on a shared machine. Such a node sends nothing outside loopback.
func (t *Tracker) simulated() bool { return filepath.Clean(t.Host.Root()) != "/" }

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }
