package simulation

import (
	"errors"
	"slices"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/masters"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/reasons"
	"rekindle/internal/needs"
)

// mistake is a fault that the protocol could have. The functions in this file add it from outside, by changing what the real code is told.
type mistake string

const (
	bootsNewest        mistake = "a new node boots the newest publication"
	bootsUnopposed     mistake = "a new node boots the last publication to which no node objected"
	refusesWithoutTurn mistake = "a refusal counts without a turn"
	minionBindsMasters mistake = "a minion's refusal binds masters"
	blamesBookkeeping  mistake = "failed bookkeeping is a refusal"
	skipsTurn          mistake = "some changes are applied without a turn"
	trustsOldManifest  mistake = "a stale or replayed manifest counts as the newest"
	forgetsRefusal     mistake = "a refusal is forgotten when the next publication comes"
)

// Each fault breaks the invariant that is meant to guard against it, in a story that is sound without the fault.
func TestSimulationFindsFaults(t *testing.T) {
	needs.Time(t)
	cases := []struct {
		mistake mistake
		breaks  invariant
		first   uint64 // the search begins where it last succeeded, which saves time
	}{
		{mistake: bootsNewest, breaks: oneTries, first: 6},
		{mistake: bootsUnopposed, breaks: becomesReady, first: 78},
		{mistake: refusesWithoutTurn, breaks: notRefused, first: 53},
		{mistake: minionBindsMasters, breaks: ownRoleOnly, first: 6},
		{mistake: blamesBookkeeping, breaks: notRefused, first: 48},
		{mistake: skipsTurn, breaks: oneTries, first: 172},
		{mistake: trustsOldManifest, breaks: neverOlder, first: 49},
		{mistake: forgetsRefusal, breaks: becomesReady, first: 144},
	}
	for _, c := range cases {
		t.Run(string(c.mistake), func(t *testing.T) {
			const seeds = 1000
			for seed := c.first; seed < c.first+seeds; seed++ {
				got := simulate(t, seed, c.mistake, map[string]int{}).broken
				found := got != nil && got.invariant == c.breaks
				if found && simulate(t, seed, "", map[string]int{}).broken == nil {
					t.Logf("seed %d violates %q: %s", seed, got.invariant, got.detail)
					return
				}
			}
			t.Errorf("none of %d seeds violates %q", seeds, c.breaks)
		})
	}
}

// misleadBoot changes what a new node reads, so that it has one choice.
func (w *world) misleadBoot(n *simNode, v record.View) record.View {
	if n.accepted {
		return v
	}

	r := v.Record
	refused := func(p record.Listed) bool { return len(p.Refusals) > 0 }
	switch {
	case w.mistake == bootsNewest:
		return record.View{Newest: v.Newest}
	case !refused(r.Find(v.Newest.Short())):
	case w.mistake == bootsUnopposed:
		unopposed := slices.DeleteFunc(slices.Clone(r.Publications), refused)
		return record.View{Newest: record.Record{Publications: unopposed}.Candidate()}
	case w.mistake == forgetsRefusal && len(r.Publications) > 1:
		return record.View{Newest: r.Publications[len(r.Publications)-2].Publication}
	}
	return v
}

// misread returns a manifest's publication, perhaps without what shows its age.
func (w *world) misread(p *simPublication) assets.Publication {
	if w.mistake == trustsOldManifest {
		return assets.Publication{ID: p.ID}
	}
	return p.Publication
}

// misleadDecide changes the record that Decide gets.
func (w *world) misleadDecide(l *masters.NodeView) {
	if w.mistake != refusesWithoutTurn || l == nil {
		return
	}

	r, err := record.Read(w.ctx, &w.store)
	w.must(err)
	for name, report := range l.Reports() {
		if role, known := r.Roles[report.Role]; known && report.Refused != nil && len(role.Turns) == 0 {
			role.Turns = map[string]record.Turn{name: {Publication: report.Refused.Publication}}
			r.Roles[report.Role] = role
		}
	}
	w.write(r)
}

// distort changes the record that Decide has returned.
func (w *world) distort() {
	if w.mistake != forgetsRefusal && w.mistake != minionBindsMasters {
		return
	}

	r, err := record.Read(w.ctx, &w.store)
	w.must(err)
	for i, p := range r.Publications {
		switch {
		case w.mistake == forgetsRefusal && i < len(r.Publications)-1:
			r.Publications[i].Refusals = nil
		case w.mistake == minionBindsMasters && len(p.Refusals) > 0:
			r.Publications[i].Refusals = []record.Refusal{{Role: p.Refusals[0].Role, Why: p.Refusals[0].Why, All: true}}
		}
	}
	w.write(r)
}

// skipsTurn reports whether the node takes a change for none.
func (n *simNode) skipsTurn(p *simPublication) bool {
	return n.w.mistake == skipsTurn && p.gives[n.group].defect == crashLoop
}

// blamesBookkeeping returns an error that blames the publication for a failed request.
func (n *simNode) blamesBookkeeping(back bool) error {
	if n.w.mistake != blamesBookkeeping || back || isWorker(n) && n.w.apiWorks || n.w.storeWorks() && !n.clumsyBefore() {
		return nil
	}
	return reasons.Fail(reasons.UnitFailed, "", errors.New("turn: 503 SlowDown"))
}

// clumsyBefore reports whether the node is one whose requests fail at times.
func (n *simNode) clumsyBefore() bool { return !n.clumsyTill.IsZero() }
