package rollout

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/health/readiness"
	"rekindle/internal/human"
)

// Doubt says what a node has yet to see before it vouches for the publication that it runs.
type Doubt struct {
	Proved string   `json:"proved,omitempty"` // the publication that it vouches for meanwhile
	Owes   []string `json:"owes,omitempty"`   // components that have not worked since they changed
	Boot   bool     `json:"boot,omitempty"`   // it owes all that a ready node needs

	Soak  time.Duration `json:"soak,omitempty"` // how long they must work
	Until time.Time     `json:"until,omitzero"` // when that is over

	Ran []string `json:"ran,omitempty"` // the probes that have run since Proved, and so must not be skipped now
}

// newWork are the probes that every trial must pass, whatever it changes.
var newWork = []string{readiness.ComponentRuntime, readiness.ComponentPod}

// isFirst reports whether no node of this kind has proved a publication.
func (f *Follower) isFirst(p assets.Publication) bool {
	standing := f.view.Record.Kinds[f.self.kind().String()]
	return standing.Proved != p.Short() && standing.Stable != p.Short()
}

// doubtTrial notes what a trial that has just passed leaves unproved. A component that failed before cannot fail a trial, and does not
// prove it either.
func (f *Follower) doubtTrial(t *Trial) {
	m := &f.Memory
	was := cmp.Or(m.Doubt, &Doubt{Proved: m.Kept.Short()})
	needed := slices.Concat(newWork, t.Touches, was.Owes)
	owes := slices.DeleteFunc(slices.Clone(t.Exempt), func(name string) bool { return !slices.Contains(needed, name) })

	m.Doubt, f.proving = nil, watch{}
	doubt := &Doubt{Proved: was.Proved, Owes: append(owes, t.Excused...), Boot: was.Boot && len(t.Exempt) > 0,
		Soak: max(t.Soak, settleTime), Until: time.Now().Add(t.Soak - settleTime), Ran: union(t.Ran, t.Lost)}
	incomplete := len(doubt.Owes) > 0 || doubt.Boot || len(t.Lost) > 0
	if incomplete || t.Soak > settleTime {
		m.Doubt = doubt
	}
}

// owing returns the failures of the components that the node's doubt is about. A server does not owe what depends on a Node that is not
// ready, because that may need an add-on, and add-ons wait for the servers' proof.
func (f *Follower) owing() []readiness.Failure {
	doubt := f.Memory.Doubt
	if doubt == nil {
		return nil
	}

	failures := f.failures
	if f.self.Server && slices.Contains(components(failures), readiness.ComponentNode) {
		failures = without(failures, readiness.ComponentNode, readiness.ComponentPod, readiness.ComponentService)
	}
	return slices.DeleteFunc(slices.Clone(failures), func(failure readiness.Failure) bool {
		return !slices.Contains(doubt.Owes, failure.Component) && (!doubt.Boot || failure.Minor)
	})
}

// missing returns the failures that stand between the node and a proof.
func (f *Follower) missing() []readiness.Failure {
	failures := f.owing()
	if t := f.Memory.Trial; f.Memory.phase() == PhasePassed {
		failures = append(failures, without(f.failures, slices.Concat(t.Exempt, t.Excused, components(failures))...)...)
	}
	return append(failures, f.skippedOf(f.Memory.Doubt.Ran)...)
}

// prove ends the node's doubt once all that it owes has worked for long enough, or another node of its kind has proved the publication.
func (f *Follower) prove(ctx context.Context) {
	doubt := f.Memory.Doubt
	if doubt == nil || f.boot.judged || f.InTurn() {
		f.proving = watch{}
		return
	}

	missing := f.missing()
	if len(missing) > 0 && !missing[0].Shared && !missing[0].Unknown {
		doubt.Until = time.Now().Add(doubt.Soak)
	}
	steady := f.proving.judge(missing, 0) == healthy || len(missing) == 0 && doubt.Soak == 0
	byOthers := f.view.Record.Kinds[f.self.kind().String()].Stable == f.Memory.accepted().Short()
	if byOthers || steady && !time.Now().Before(doubt.Until) {
		f.Memory.Doubt = nil
		f.save(ctx)
	}
}

// soaks reports whether the others of the node's kind have to wait for its proof. A node that still owes a component leaves the proof
// to them, but if it is ready, not before it has had the publication for rollout.soak.
func (f *Follower) soaks() bool {
	t := f.Memory.Trial
	early := f.Memory.phase() == PhasePassed && time.Since(t.Until.Add(-wayBackFor)) < t.Soak-settleTime
	return !f.InTurn() && (len(f.owing()) == 0 || early && len(essential(f.failures)) == 0)
}

// provesFirstBoot reports whether the node is about to give its kind the first stable publication.
func (f *Follower) provesFirstBoot() bool {
	return f.Memory.Doubt != nil && f.Memory.Doubt.Soak == 0 && time.Since(f.downSince) < time.Minute
}

// explainDoubt says what the proof waits for. It names only components and lasting causes, since each change of the text is a write to
// the record.
func (f *Follower) explainDoubt() string {
	if lost := f.skippedOf(f.Memory.Doubt.Ran); len(lost) > 0 {
		return "the publication is not proved: " + explain(lost[:1]) +
			"; remove the cause, or terminate the node so that another one proves it, or run `rekindle rollout undo`"
	}
	if missing := f.missing(); len(missing) > 0 {
		return "the publication is not proved until these work: " + strings.Join(components(missing), ", ") +
			"; run `rekindle status` on the node, and mend or terminate it"
	}
	return "the publication is proved if the node stays healthy until " + human.Time(f.Memory.Doubt.Until) + " (rollout.soak)"
}
