package machine

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// reportUnits records the state of the plan's units in the status.
func (a *Applier) reportUnits(ctx context.Context, want *plan.Plan) {
	var units []status.Unit
	for _, unit := range want.Units {
		state, err := a.Units.State(ctx, unit.Name)
		shown := status.Unit{Name: unit.Name, State: state.Active}
		if err != nil {
			shown.State, shown.Message = "unknown", err.Error()
		}
		units = append(units, shown)
	}
	a.Recorder.SetUnits(units...)
}

// ReportDrift warns about changes that were made outside the agent.
func (a *Applier) ReportDrift(report apply.Report) {
	halted := a.Members.TakeHalted()
	var drifted []string
	for _, change := range report.Changes {
		if change.Drift && !halted[change.Name] {
			drifted = append(drifted, change.String())
		}
	}
	if len(drifted) == 0 {
		return
	}
	const shown = 3
	text := strings.Join(drifted[:min(shown, len(drifted))], "; ")
	if more := len(drifted) - shown; more > 0 {
		text += fmt.Sprintf("; and %d more", more)
	}
	a.Recorder.Resolve(reasons.DriftRepaired) // show only the latest drift
	a.Recorder.Warn(reasons.DriftRepaired, "", text)
}

// reportRenewals counts the certificates that were replaced.
func (a *Applier) reportRenewals(report apply.Report) {
	for _, change := range report.Changes {
		if change.Kind == "cert" && change.Action == "renew" {
			a.Metrics.Renewed(1, 0)
		}
	}
}

// digest returns the sha256 of a plan.
func digest(want *plan.Plan) string {
	h := sha256.New()
	if err := plan.Print(h, want); err != nil {
		return ""
	}
	return hex.EncodeToString(h.Sum(nil))
}

// changed returns the names of the changes in a report.
func changed(report apply.Report) []string {
	names := make([]string, 0, len(report.Changes))
	for _, change := range report.Changes {
		names = append(names, change.Name)
	}
	return names
}
