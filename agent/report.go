package agent

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// reportIdentity records the node's identity in the status.
func (a *Agent) reportIdentity(in *node.Inputs) {
	self := in.Facts.Instance
	name, _ := self.NodeName(in.Config.Node.Name) // plan.Make rejects an invalid name
	a.Recorder.SetIdentity(status.Identity{Cluster: in.Config.Cluster, Role: in.Config.Role, Instance: self.ID, Node: name,
		Zone: self.Zone, Region: self.Region, Partition: self.Partition})
}

// reportAssets records the asset sources and any problems with them in the status.
func (a *Agent) reportAssets(objects *assets.Store, sources []assets.Source) {
	state := objects.State()
	shown := status.Assets{Source: state.Source, Manifest: state.Manifest, Signed: state.Signed,
		Verified: !state.Unverified, Stale: state.Stale != "", Objects: state.Objects}
	for _, object := range objects.Manifest().Objects {
		shown.Bytes += object.Size
	}
	for _, source := range sources {
		if name := source.String(); name != state.Source {
			shown.Mirrors = append(shown.Mirrors, name)
		}
	}
	a.Recorder.SetAssets(shown)
	a.Recorder.Resolve(reasons.AssetsUnverified)
	a.Recorder.Resolve(reasons.ManifestStale)
	if state.Unverified {
		a.Recorder.Warn(reasons.AssetsUnverified, "", state.Source+" has no manifest: nothing that it delivers is verified")
	}
	if state.Stale != "" {
		a.Recorder.Warn(reasons.ManifestStale, "", state.Stale)
	}
}

// reportUnits records the state of the plan's units in the status.
func (a *Agent) reportUnits(ctx context.Context, want *plan.Plan) {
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

// reportDrift warns about changes that were made outside the agent.
func (a *Agent) reportDrift(report apply.Report) {
	halted := a.members.TakeHalted()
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
func (a *Agent) reportRenewals(report apply.Report) {
	for _, change := range report.Changes {
		if change.Kind == "cert" && change.Action == "renew" {
			a.Metrics.Renewed(1, 0)
		}
	}
}

// alive blocks when the status recorder is deadlocked, so the watchdog notices. Every wait and step goes through the recorder.
func (a *Agent) alive() error {
	a.Recorder.Snapshot()
	return nil
}

// reportPublication records in the status that the node runs this publication, after another one was loaded.
func (a *Agent) reportPublication(n *node.Node) {
	if options, err := a.StoreOptions(n.Clients, &n.Config, node.CacheDir); err == nil {
		a.reportAssets(n.Objects, options.Sources)
	}
	a.reportIdentity(n.Inputs)
}
