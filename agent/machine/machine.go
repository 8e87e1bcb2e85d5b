package machine

import (
	"context"
	"slices"

	"rekindle/agent/health/probe/reach"
	"rekindle/agent/health/readiness"
	"rekindle/agent/load"
	"rekindle/agent/node"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/follower"
)

// Machine is the node as a roll-out sees it. All exported fields but Applying are required.
type Machine struct {
	*node.Base
	Loader    *load.Loader
	Applier   *Applier
	Services  *Services
	Rollouts  *rollout.Coordinator
	Readiness *readiness.Tracker

	Applying ApplyLock  // also guards the next two fields
	previous *node.Node // the node before the current trial
	leaving  string     // the publication that the node is going back from

	cloud reach.Watch // only check uses it
}

// ForRollouts returns m as a follower.Machine. It may be called before m's fields are set.
func (m *Machine) ForRollouts() follower.Machine {
	return methods{prepare: m.prepare, apply: m.applyPublication, check: m.check}
}

// methods implements follower.Machine. Putting Machine itself behind an interface would defeat the linker's dead code elimination
// (docs/decisions/005).
type methods struct {
	prepare func(context.Context, string) (follower.Change, error)
	apply   func(context.Context, string, bool) error
	check   func(context.Context) []readiness.Failure
}

func (m methods) Prepare(ctx context.Context, id string) (follower.Change, error) {
	return m.prepare(ctx, id)
}

func (m methods) Apply(ctx context.Context, id string, back bool) error {
	return m.apply(ctx, id, back)
}

func (m methods) Check(ctx context.Context) []readiness.Failure { return m.check(ctx) }

// Current returns the node as it was last applied, or nil.
func (m *Machine) Current() *node.Node {
	n, _, _ := m.Rollouts.Current.Get()
	return n
}

// check implements follower.Machine.Check.
func (m *Machine) check(ctx context.Context) []readiness.Failure {
	n := m.Current()
	return slices.Concat(m.Evidence(ctx, n), m.checkCloud(ctx, n))
}

// Evidence is Failures with the probes that could not be carried out.
func (m *Machine) Evidence(ctx context.Context, n *node.Node) []readiness.Failure {
	return m.Readiness.Evidence(ctx, readiness.SettingsOf(n), n.Want, n.Services)
}

// Failures returns the components of n that do not work now.
func (m *Machine) Failures(ctx context.Context, n *node.Node) []readiness.Failure {
	return m.Readiness.Failures(ctx, readiness.SettingsOf(n), n.Want, n.Services)
}
