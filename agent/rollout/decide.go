package rollout

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
)

// Seen is what one server knows when it decides.
type Seen struct {
	Instance string
	Own      Report
	Runs     assets.Publication // the publication in Own
	Storage  string             // running.StorageOf that publication, if this server has an API server
	Newest   assets.Publication // in the store; zero if unknown
	// Workers are the reports of the nodes that are no servers, by name. It is nil unless this server leads and has listed the Nodes.
	Workers map[string]Report
	Nodes   int // how many Nodes there are, masters included
	Limits  config.Rollout
	Dead    map[string]bool // the instances that gossip has lost
}

const (
	// A server renews its report after renewAfter, and is left out after forgetAfter. Shorter times cost more writes. Longer ones let a
	// dead server hold a roll-out up for longer, unless its successor or EC2 shows that it is gone.
	renewAfter  = 2 * time.Minute
	forgetAfter = 10 * time.Minute

	maxListed = 20  // publications, besides those that a kind needs
	maxRoles  = 100 // beyond it, workers' roles without nodes are forgotten, with their refusals
)

// group is the reports of some nodes, by name.
type group map[string]Report

func (g group) names() []string { return slices.Sorted(maps.Keys(g)) }

func (g group) count(is func(Report) bool) (n int) {
	for _, r := range g {
		if is(r) {
			n++
		}
	}
	return n
}

// decision is one call of Decide.
type decision struct {
	Record
	Seen
	now       time.Time
	candidate string
	members   map[string]group // by role; a role is absent if its nodes are unknown
	kinds     map[Kind]group   // the same nodes
	answers   map[string]Answer
}

// Decide returns the next record, and the answers to the nodes' requests. It changes neither of its arguments.
func Decide(was Record, seen Seen, now time.Time) (Record, map[string]Answer) {
	d := &decision{Record: was.clone(), Seen: seen, now: now.UTC().Truncate(time.Second), answers: map[string]Answer{}}
	d.listPublications()
	d.forgetPublications()
	d.listServers()
	d.listMembers()
	d.listKinds()

	d.hearRefusals()
	roles := slices.Sorted(maps.Keys(d.members))
	for _, role := range roles {
		d.endTurns(role)
		d.noteTrouble(role)
	}
	d.advance()

	slices.SortStableFunc(roles, func(a, b string) int { return d.rank(a) - d.rank(b) })
	wave := d.newWave()
	for _, role := range roles {
		d.grantTurns(role, wave)
	}
	d.describe(was)
	d.markStable()

	if d.signal() != was.signal() {
		d.Revision++
	}
	d.listPending()
	return d.Record, d.answers
}

// clone returns a copy that shares nothing that Decide changes.
func (r Record) clone() Record {
	roles := map[string]Role{}
	for name, role := range r.Roles {
		role.Turns, role.Tried = writable(role.Turns), slices.Clip(role.Tried)
		role.Troubled, role.Deferred = writable(role.Troubled), writable(role.Deferred)
		roles[name] = role
	}
	r.Roles, r.Kinds, r.Servers, r.Publications = roles, writable(r.Kinds), writable(r.Servers), slices.Clone(r.Publications)
	return r
}

// writable returns a copy of a map that is never nil.
func writable[V any](m map[string]V) map[string]V {
	copied := make(map[string]V, len(m))
	maps.Copy(copied, m)
	return copied
}

// signal summarises what nodes act on.
func (r Record) signal() string {
	text := fmt.Sprint(r.Candidate().ID, r.Cleared, len(r.Refusals(r.Candidate().Short())))
	for _, name := range slices.Sorted(maps.Keys(r.Roles)) {
		text += fmt.Sprint(name, r.Roles[name].Stable, r.Roles[name].State == Refused)
	}
	return text
}

// listPublications makes the store's newest publication the candidate, unless somebody has put an older manifest back.
func (d *decision) listPublications() {
	if d.Newest.ID != "" && d.Newest.ID != d.Candidate().ID && !d.Newest.Before(d.Candidate()) {
		d.Publications = slices.DeleteFunc(d.Publications, func(p Listed) bool { return p.ID == d.Newest.ID })
		d.Publications = append(d.Publications, Listed{Publication: d.Newest})
		for name, role := range d.Roles {
			role.Tried, role.Lost, role.Progress = nil, 0, role.Progress.restarted(d.now)
			role.Inconclusive = nil
			clear(role.Deferred)
			d.Roles[name] = role
		}
		for key, standing := range d.Kinds {
			standing.Progress = standing.Progress.restarted(d.now)
			d.Kinds[key] = standing
		}
	}
	if d.Runs.ID != "" && d.position(d.Runs.Short()) < 0 {
		d.Publications = slices.Insert(d.Publications, 0, Listed{Publication: d.Runs})
	}
	d.candidate = d.Candidate().Short()
	if len(d.Publications) > 0 {
		d.Publications[len(d.Publications)-1].Held = !d.Paused.IsZero()
	}
	if d.Workers != nil {
		d.Heard = d.candidate
	}
}

// forgetPublications drops the old publications that no node may boot, and that no undo would go to.
func (d *decision) forgetPublications() {
	needed := map[string]bool{d.Runs.Short(): true}
	for _, role := range d.Roles {
		needed[role.Stable], needed[role.Booted] = true, true
	}
	for _, standing := range d.Kinds {
		needed[standing.Stable], needed[standing.Booted] = true, true
		for _, former := range standing.Former {
			needed[former.Publication] = true
		}
	}
	for _, r := range d.Servers {
		needed[r.took()], needed[r.From] = true, true
	}

	stable := slices.DeleteFunc(slices.Clone(d.Publications), func(p Listed) bool { return !p.WasStable })
	for _, p := range slices.Concat(last(stable, maxWaysBack), last(d.Publications, maxListed)) {
		needed[p.Short()] = true
	}
	d.Publications = slices.DeleteFunc(d.Publications, func(p Listed) bool { return !needed[p.Short()] })
}

// last returns the last n elements, or all if there are fewer.
func last[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }
