package follower

import (
	"cmp"
	"context"
	"slices"

	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
)

// reportEnding reports for a node whose instance is about to stop. A failure on such a node is no evidence.
func (f *Follower) reportEnding(ctx context.Context) {
	f.release()
	f.health, f.proving = watch.Watch{}, watch.Watch{}
	report := f.report()
	report.Ending, report.Request = true, nil
	f.Cluster.Report(ctx, report, f.view)
}

// report returns what the node says about itself.
func (f *Follower) report() record.NodeReport {
	m, next := &f.Memory, &f.next
	r := record.NodeReport{Role: f.self.Role, Pool: f.self.Pool, Arch: f.self.Arch, Booted: m.Booted,
		Held: next.held, Why: next.why, Request: next.request}
	switch {
	case f.boot.underway:
	case m.Proof != nil:
		r.Runs, r.Unproved, r.Soaks = m.Proof.Proved, m.Accepted().Short(), f.soaks()
		r.Why = cmp.Or(r.Why, f.explainProof())
	default:
		r.Runs = m.Accepted().Short()
	}

	if t := m.Trial; t != nil {
		if t.Why != "" {
			r.Refused = &record.NodeRefusal{Publication: t.Short(), Why: t.Why}
		}
		if f.InTurn() && (r.Request == nil || next.of == t.ID) {
			r.Request = t.Request
		}
	}
	if m.Phase() == memory.PhasePassed {
		r.From = m.Kept.Short()
	}
	for _, rejected := range m.Rejected {
		if f.self.Server || !rejected.Boot { // a worker's failed boot binds only itself
			r.Left = append(r.Left, rejected.NodeRefusal)
		}
	}

	observed := r.Request != nil || m.Phase() == memory.PhasePassed
	fails := slices.ContainsFunc(watch.Essential(f.failures), func(f readiness.Failure) bool { return !f.Unknown })
	r.Down = observed && fails || m.Phase() == memory.PhaseReturning
	r.Skips = next.request != nil && len(f.skippedOf(newWork)) > 0

	// A restart for another cause goes first. If it has failed, a publication may be what mends the node.
	waiting := f.restart.Load()
	goesFirst := waiting != nil && (r.Request == nil || !waiting.failed.Load())
	if goesFirst && !f.InTurn() {
		r.Request = waiting.request
	}
	return r
}
