package probe

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

// unitTimeout bounds the queries for the units' states.
const unitTimeout = 5 * time.Second

// units returns the plan's units that should run and do not.
func (r *Round) units(ctx context.Context) (all []Failure) {
	ctx, cancel := context.WithTimeout(ctx, unitTimeout)
	defer cancel()

	for _, u := range r.Want.Units {
		if u.State != plan.Started {
			continue
		}
		state, err := r.Units.State(ctx, u.Name)
		if err == nil && !state.Works() {
			err = r.unitError(ctx, u.Name, state)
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
func (r *Round) unitError(ctx context.Context, name string, state apply.UnitState) error {
	logs, hasLogs := r.Units.(unitLogs)
	crashed := state.Active == "failed" || state.Sub == "auto-restart"
	if hasLogs && crashed {
		if cause := logs.Cause(ctx, name); cause != "" {
			return errors.New(cause)
		}
	}
	return fmt.Errorf("it is %s (%s); read `journalctl -u %s`", state.Active, state.Sub, name)
}

// agentServices are the warnings that mean that one of the agent's own services is down. Only gossip depends on the store, for its keys.
var agentServices = []reasons.Reason{
	reasons.JoinNotServed, reasons.MetricsNotServed, reasons.ImagesNotServed, reasons.GossipOff, reasons.APIProxyOff,
}

// agent returns the agent's own services that are down.
func (r *Round) agent(context.Context) (all []Failure) {
	warnings := r.Recorder.Snapshot().Warnings
	for _, reason := range agentServices {
		for _, w := range warnings {
			if w.Reason == reason {
				all = append(all, Failure{Component: string(reason), Why: w.Message, Shared: reason == reasons.GossipOff})
			}
		}
	}
	return all
}
