package follower

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/internal/human"
)

// newWork are the probes that every trial must pass, whatever it changes.
var newWork = []string{readiness.ComponentRuntime, readiness.ComponentPod}

// isFirst reports whether no node of this kind has proved a publication.
func (f *Follower) isFirst(p assets.Publication) bool {
	entry := f.view.Record.Kinds[f.self.Kind().String()]
	return entry.Proved != p.Short() && entry.Stable != p.Short()
}

// noteUnproved records what a trial that has just passed leaves unproved. A component that failed before the trial neither fails
// nor proves it.
func (f *Follower) noteUnproved(t *memory.Trial) {
	m := &f.Memory
	was := cmp.Or(m.Proof, &memory.PendingProof{Proved: m.Kept.Short()})
	needed := slices.Concat(newWork, t.Touches, was.Owes)
	owes := slices.DeleteFunc(slices.Clone(t.Exempt), func(name string) bool { return !slices.Contains(needed, name) })

	m.Proof, f.proving = nil, watch.Watch{}
	proof := &memory.PendingProof{
		Proved: was.Proved,
		Owes:   append(owes, t.Excused...),
		Boot:   was.Boot && len(t.Exempt) > 0,
		Soak:   max(t.Soak, watch.SettleTime),
		Until:  time.Now().Add(t.Soak - watch.SettleTime),
		Ran:    union(t.Ran, t.Lost),
	}
	incomplete := len(proof.Owes) > 0 || proof.Boot || len(t.Lost) > 0
	if incomplete || t.Soak > watch.SettleTime {
		m.Proof = proof
	}
}

// owing returns the failures of the components that the pending proof needs. A server does not owe a component that depends on a
// Node that is not ready. The Node may need an add-on, and add-ons wait for the servers' proof.
func (f *Follower) owing() []readiness.Failure {
	proof := f.Memory.Proof
	if proof == nil {
		return nil
	}

	failures := f.failures
	if f.self.Server && slices.Contains(watch.Components(failures), readiness.ComponentNode) {
		failures = watch.Without(failures, readiness.ComponentNode, readiness.ComponentPod, readiness.ComponentService)
	}
	return slices.DeleteFunc(slices.Clone(failures), func(failure readiness.Failure) bool {
		return !slices.Contains(proof.Owes, failure.Component) && (!proof.Boot || failure.Minor)
	})
}

// missing returns the failures that keep the node from proving its publication.
func (f *Follower) missing() []readiness.Failure {
	failures := f.owing()
	if t := f.Memory.Trial; f.Memory.Phase() == memory.PhasePassed {
		failures = append(failures, watch.Without(f.failures, slices.Concat(t.Exempt, t.Excused, watch.Components(failures))...)...)
	}
	return append(failures, f.skippedOf(f.Memory.Proof.Ran)...)
}

// prove completes the pending proof once all owed components have worked for long enough, or once another node of the kind has
// proved the publication.
func (f *Follower) prove(ctx context.Context) {
	proof := f.Memory.Proof
	if proof == nil || f.boot.underway || f.InTurn() {
		f.proving = watch.Watch{}
		return
	}

	missing := f.missing()
	if len(missing) > 0 && !missing[0].Shared && !missing[0].Unknown {
		proof.Until = time.Now().Add(proof.Soak)
	}
	steady := f.proving.Judge(missing, 0) == watch.Healthy || len(missing) == 0 && proof.Soak == 0
	byOthers := f.view.Record.Kinds[f.self.Kind().String()].Stable == f.Memory.Accepted().Short()
	if byOthers || steady && !time.Now().Before(proof.Until) {
		f.Memory.Proof = nil
		f.save(ctx)
	}
}

// soaks reports whether the other nodes of the kind have to wait for this node's proof. A node that still owes a component leaves
// the proof to the other nodes. If it is ready, it first runs the publication for rollout.soak.
func (f *Follower) soaks() bool {
	t := f.Memory.Trial
	early := f.Memory.Phase() == memory.PhasePassed && time.Since(t.Until.Add(-record.WayBackFor)) < t.Soak-watch.SettleTime
	readyAndEarly := early && len(watch.Essential(f.failures)) == 0
	return !f.InTurn() && (len(f.owing()) == 0 || readyAndEarly)
}

// provesFirstBoot reports whether the node is about to give its kind the first stable publication.
func (f *Follower) provesFirstBoot() bool {
	return f.Memory.Proof != nil && f.Memory.Proof.Soak == 0 && time.Since(f.downSince) < time.Minute
}

// explainProof says what the proof waits for. It names only components and lasting causes, since each change of the text is a write to
// the record.
func (f *Follower) explainProof() string {
	if lost := f.skippedOf(f.Memory.Proof.Ran); len(lost) > 0 {
		return "the publication is not proved: " + watch.Explain(lost[:1]) +
			"; remove the cause, or terminate the node so that another one proves it, or run `rekindle rollout undo`"
	}
	if missing := f.missing(); len(missing) > 0 {
		return "the publication is not proved until these work: " + strings.Join(watch.Components(missing), ", ") +
			"; run `rekindle status` on the node, and mend or terminate it"
	}
	return "the publication is proved if the node stays healthy until " + human.Time(f.Memory.Proof.Until) + " (rollout.soak)"
}
