package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// State is how far a role is with the candidate.
type State string

// The states of a role.
const (
	Stable   State = "stable"   // all of its nodes run the candidate
	Waiting  State = "waiting"  // none has had a turn yet
	Trying   State = "trying"   // the first node has its turn
	Rolling  State = "rolling"  // a node is healthy with the candidate, and the others follow
	Held     State = "held"     // by the window, by rollout.mode or by a pause
	Unusable State = "unusable" // a node cannot load, plan or fetch the candidate
	Refused  State = "refused"  // a node went back
	Empty    State = "empty"    // no node reports
)

// States lists all states.
var States = []State{Stable, Waiting, Trying, Rolling, Held, Unusable, Refused, Empty}

// Progress describes a role for the operator.
type Progress struct {
	State    State     `json:"state"`
	Since    time.Time `json:"since"` // when State, Done or the turns last changed
	Done     int       `json:"done"`
	Waiting  int       `json:"waiting"`
	Released int       `json:"released,omitempty"` // nodes whose agents do not report what they run
	Next     []string  `json:"next,omitempty"`     // some of the nodes that wait
	Why      string    `json:"why,omitempty"`      // why they wait
}

// maxNext limits Progress.Next.
const maxNext = 10

// restarted returns the progress with a new candidate.
func (p Progress) restarted(now time.Time) Progress {
	if p.State == Empty {
		return p
	}
	return Progress{State: Waiting, Since: now, Waiting: p.Done + p.Waiting, Released: p.Released}
}

// describe updates a role's progress.
func (d *decision) describe(name string, was Role) {
	role, members := d.Roles[name], d.members[name]
	p := Progress{Since: role.Since}
	var waiting []string
	for _, node := range slices.Sorted(maps.Keys(members)) {
		switch r := members[node]; {
		case r.Released && !r.counts():
			p.Released++
		case r.Runs == d.candidate:
			p.Done++
		case r.counts():
			waiting = append(waiting, node)
		}
	}
	p.Waiting, p.Next = len(waiting), waiting[:min(len(waiting), maxNext)]
	p.State, p.Why = d.state(name, p, waiting)

	if p.State != was.State || p.Done != was.Done || !maps.Equal(role.Turns, was.Turns) {
		p.Since = d.now
	}
	role.Progress = p
	d.Roles[name] = role
}

// state returns a role's state, and why its nodes wait.
func (d *decision) state(name string, p Progress, waiting []string) (State, string) {
	role, members := d.Roles[name], d.members[name]
	if p.Waiting == 0 && role.Stable == d.candidate && p.Done > 0 {
		return Stable, ""
	}
	if why := d.refusal(d.candidate, name); why != "" && len(members) > 0 {
		return Refused, why
	}

	held, why := 0, ""
	for _, node := range waiting {
		r := members[node]
		switch r.Held {
		case HoldUnusable:
			return Unusable, node + ": " + r.Why
		case HoldWindow, HoldRestart:
			held++
		}
		why = cmp.Or(why, d.answers[node].Waits, r.Why)
	}

	switch {
	case p.Done+p.Waiting == 0:
		return Empty, ""
	case len(role.Turns) > 0 && len(role.Tried) == 0:
		return Trying, why
	case !d.Paused.IsZero():
		return Held, pausedText
	case held == p.Waiting && held > 0, why == windowText(d.Limits.Window):
		return Held, why
	case len(role.Tried) > 0:
		return Rolling, why
	case !role.Server && !d.Cleared:
		return Waiting, "masters and etcd nodes go first"
	}
	return Waiting, why
}
