package load

import (
	"context"
	"fmt"

	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// Plan makes the node's plan from its current facts, and notes the plan's versions in n. Only admit writes to the store.
func (l *Loader) Plan(ctx context.Context, n *node.Node, admit rollout.Admit) (*plan.Plan, error) {
	return l.plan(ctx, n, admit, false)
}

func (l *Loader) plan(ctx context.Context, n *node.Node, admit rollout.Admit, inTurn bool) (_ *plan.Plan, err error) {
	_, span := progress.Step(ctx, "plan")
	defer func() { span.Done(err) }()
	want, err := n.Plan(n.Config)
	if err != nil {
		return nil, l.explainNewerFormat(err, n.Objects, n.Facts.Instance.ImageID)
	}

	proposal := rollout.Proposal{Instance: n.Facts.Instance.ID, Config: n.Config, Want: want, Replan: n.Plan,
		Objects: n.Objects, Records: n.Records, Clients: n.Clients, InTurn: inTurn}
	allowed, err := l.Rollouts.Allowed(ctx, proposal, admit)
	if err != nil {
		return nil, err
	}
	n.Runs, n.Live, n.Version, n.Services = allowed.Runs, allowed.Live, allowed.Version, allowed.Services
	n.Downgrades, n.RunsUnknown = allowed.Downgrades, allowed.RunsUnknown
	l.Recorder.SetWarnings(reasons.PlanWarning, "", allowed.Want.Warnings...)
	return allowed.Want, nil
}

// Planned loads a publication and makes its plan, for a turn. It fails if an outage hides a record that the plan depends on.
func (l *Loader) Planned(ctx context.Context, id string, admit rollout.Admit) (*node.Node, error) {
	n, err := l.Publication(ctx, id)
	if err != nil {
		return nil, err
	}
	if n.NetworkUnknown != nil {
		return nil, n.NetworkUnknown
	}
	n.Want, err = l.plan(ctx, n, admit, true)
	if record.IsOutage(n.RunsUnknown) { // the trial would prove the publication without what the fallback holds back
		return nil, fmt.Errorf("what the cluster runs is unknown: %w", n.RunsUnknown)
	}
	return n, err
}
