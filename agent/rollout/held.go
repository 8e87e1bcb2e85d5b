package rollout

import (
	"context"
	"errors"
	"slices"

	"rekindle/agent/aws"
	"rekindle/agent/health/probe"
	"rekindle/agent/health/readiness"
	"rekindle/agent/plan"
	"rekindle/agent/versions"
)

// readHeld reads the settings that running pods depend on. A node that finds no record relies on what it has read before. An
// error means an outage.
func (r *Coordinator) readHeld(ctx context.Context, p Proposal) (versions.Held, error) {
	ctx, cancel := context.WithTimeout(ctx, r.recordTimeout())
	defer cancel()

	held, err := versions.ReadHeld(ctx, p.Records)
	if err == nil && len(held.Ever.Issuers) > 0 {
		return held, nil
	}
	if aws.Denied(err) || errors.Is(err, versions.ErrDamaged) {
		err = nil
	}
	return r.readLimits(p.Instance).Held, err
}

// errNotInForce means that the control plane does not run with the node's plan yet.
var errNotInForce = errors.New("the API server or the controller manager does not run with its plan yet")

// recordHeld writes what this master's plan gives to pods, once its control plane runs with that. A
// node without permission does without the record.
func (r *Coordinator) recordHeld(ctx context.Context, n Local) error {
	if n.runs.Kubernetes == "" {
		return nil
	}
	if err := r.writeHeld(ctx, n); !aws.Denied(err) {
		return err
	}
	return nil
}

// forgetOverridden drops the recorded settings if the operator has deleted the record of running versions. It must run before
// that record is written again, or the old settings would stay in force.
func (r *Coordinator) forgetOverridden(ctx context.Context, n Local) error {
	if n.live == nil {
		return nil
	}
	running, err := versions.Read(ctx, n.records)
	if err != nil || running.Networks != nil {
		return nil // the write of that record reports the error
	}

	err = versions.ChangeHeld(ctx, n.records, func(held versions.Held) versions.Held {
		held.Settings = nil
		return held
	})
	if aws.Denied(err) {
		return nil
	}
	return err
}

func (r *Coordinator) writeHeld(ctx context.Context, n Local) error {
	running, err := versions.Read(ctx, n.records)
	if err != nil {
		return err
	}
	was, err := versions.ReadHeld(ctx, n.records)
	if errors.Is(err, versions.ErrDamaged) {
		was, err = versions.Held{}, nil
	}
	if err != nil {
		return err
	}

	next := func(held versions.Held) versions.Held {
		return held.For(running).With(n.instance, n.want, n.revoked)
	}
	if next(was).Equal(was) {
		return nil
	}
	if !r.runsItsPlan(ctx, n) {
		return errNotInForce
	}

	if err := versions.ChangeHeld(ctx, n.records, next); err != nil {
		return err
	}
	if len(n.want.Holds()[plan.Issuers]) > 1 {
		r.Resync() // the next plan may sign with another issuer
	}
	return nil
}

// runsItsPlan reports whether the control plane is healthy, and its restart was not postponed.
func (r *Coordinator) runsItsPlan(ctx context.Context, n Local) bool {
	if r.Once {
		return true // `run --once` has applied everything, and waits for no pod
	}

	manifest, err := r.Host.Read(plan.APIServerManifest)
	placed := plan.Plan{Files: []plan.File{{Path: plan.APIServerManifest, Content: string(manifest)}}}
	has, wants := placed.Holds(), n.want.Holds()
	for _, setting := range []plan.Setting{plan.Issuers, plan.Audiences} {
		if err != nil || !slices.Equal(has[setting], wants[setting]) {
			return false
		}
	}

	return !slices.ContainsFunc(n.failures(ctx), func(f readiness.Failure) bool {
		isAPIServer := f.Probe == probe.APIServerPod || f.Probe == probe.APIServer
		return isAPIServer || f.Component == "pod kube-controller-manager"
	})
}
