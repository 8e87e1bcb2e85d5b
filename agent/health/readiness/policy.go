package readiness

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/health/probe"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// Failure is a component of the node whose probe has not passed.
type Failure = probe.Failure

// The components that callers treat specially.
const (
	ComponentNode    = probe.ComponentNode
	ComponentEtcd    = probe.ComponentEtcd
	ComponentRuntime = probe.ComponentRuntime
	ComponentPod     = probe.ComponentPod
	ComponentService = probe.ComponentService
)

var (
	// essential probes count for readiness and for trials.
	essential = []probe.Name{probe.Runtime, probe.EtcdPods, probe.Etcd, probe.APIServerPod, probe.APIServer, probe.Node,
		probe.OtherPods, probe.NewPod}

	// machineProbes fail no trial. They show that another failure may have its cause in the machine.
	machineProbes = []probe.Name{probe.Disk, probe.DiskSpace, probe.Memory}

	readinessProbes = slices.Concat(essential, []probe.Name{probe.Voter, firstBackup})
	trialProbes     = slices.Concat(essential, []probe.Name{probe.Units, probe.KMS, probe.Agent, probe.Forwarding, probe.Service, probe.Settings})
)

// Failures is Evidence without the probes that cannot be carried out. It is for restarts that prove no publication.
func (t *Tracker) Failures(ctx context.Context, s Settings, want *plan.Plan, services []string) []Failure {
	return slices.DeleteFunc(t.Evidence(ctx, s, want, services), func(f Failure) bool { return f.Skipped })
}

// Evidence is the policy of trials. It returns the components of want that fail, or whose probe has no result. They are in dependency
// order, so the first is the likely cause. services are the networks of Services. Evidence is safe for concurrent use.
func (t *Tracker) Evidence(ctx context.Context, s Settings, want *plan.Plan, services []string) []Failure {
	own, _, err := t.OwnNode.Get()
	m := t.machine(s, want, t.withCause(nodecontroller.Status(own, err)))
	m.Service = probe.ServiceAddress(services)

	all := m.Run(ctx, trialProbes...)
	etcd := t.etcdState(ctx, want)
	fails := slices.ContainsFunc(all, func(f Failure) bool { return !f.Unknown })
	sick := fails && slices.ContainsFunc(m.Run(ctx, machineProbes...), func(f Failure) bool { return !f.Unknown })
	for i, f := range all {
		all[i].MachineFault = sick
		all[i].Shared = etcd.isShared(want, f)
		all[i].Minor = !slices.Contains(essential, f.Probe)
	}
	return all
}

// Serves checks the local components that other nodes depend on: the etcd members and the API server.
func Serves(ctx context.Context, b *node.Base, want *plan.Plan) error {
	var errs []error
	for _, f := range (probe.Machine{Base: b, Want: want}).Run(ctx, probe.Etcd, probe.APIServer) {
		errs = append(errs, errors.New(f.Why))
	}
	return errors.Join(errs...)
}

// cleared has the probes whose last result did not keep the node from being ready.
type cleared map[probe.Name]bool

// update is the policy of readiness. It returns the results that keep the node from being ready. While a probe's next result is pending,
// its last result counts. So a boot waits for its first pod, and a later change does not make the node unready.
func (c cleared) update(found []Failure) []Failure {
	obstacles := slices.DeleteFunc(found, func(f Failure) bool { return f.Skipped || f.Unknown && c[f.Probe] })
	for _, name := range readinessProbes {
		c[name] = !slices.ContainsFunc(obstacles, func(f Failure) bool { return f.Probe == name })
	}
	return obstacles
}

// statusError returns the first obstacle as the status shows it, or nil. A failure takes precedence over a pending result.
func statusError(obstacles []Failure) error {
	if len(obstacles) == 0 {
		return nil
	}

	f := obstacles[max(0, slices.IndexFunc(obstacles, func(f Failure) bool { return !f.Unknown }))]
	if f.Component != ComponentNode {
		f.Why = f.Component + ": " + f.Why
	}
	return reasons.Fail(cmp.Or(f.Reason, reasons.NodeNotReady), f.Hint, errors.New(f.Why))
}

func (t *Tracker) machine(s Settings, want *plan.Plan, own status.Node) probe.Machine {
	return probe.Machine{Base: t.Base, Want: want, Registers: s.Registers, NodeState: own, Address: s.Address,
		StaticPods: t.staticPods, NewPods: t.newPods}
}
