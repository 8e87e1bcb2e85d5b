package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// State is how far a role or a kind is with the candidate.
type State string

// The states.
const (
	Stable   State = "stable"   // all of its nodes run the candidate
	Waiting  State = "waiting"  // none has had a turn yet
	Trying   State = "trying"   // the first node has its turn
	Rolling  State = "rolling"  // a node is healthy with the candidate, and the others follow
	Held     State = "held"     // by the window, by rollout.mode or by a pause
	Unusable State = "unusable" // a node cannot load, plan, fetch or boot the candidate
	Refused  State = "refused"  // a node went back
	Empty    State = "empty"    // no node of the role reports
	Untried  State = "untried"  // the kind has no node to try the candidate
)

// States lists all states of a role.
var States = []State{Stable, Waiting, Trying, Rolling, Held, Unusable, Refused, Empty}

// Progress describes a role or a kind for the operator.
type Progress struct {
	State    State     `json:"state"`
	Since    time.Time `json:"since"` // when State, Done or a role's turns last changed
	Done     int       `json:"done"`
	Waiting  int       `json:"waiting"`
	Released int       `json:"released,omitempty"` // nodes that have not reported what they run
	Next     []string  `json:"next,omitempty"`     // some of the nodes that wait
	Why      string    `json:"why,omitempty"`      // why they wait
}

// maxNext limits Progress.Next.
const maxNext = 10

// restarted returns the progress with a new candidate.
func (p Progress) restarted(now time.Time) Progress {
	if p.State == Empty || p.State == Untried {
		return p
	}
	return Progress{State: Waiting, Since: now, Waiting: p.Done + p.Waiting, Released: p.Released}
}

// describe updates the progress of the roles and kinds whose nodes are known.
func (d *decision) describe(was Record) {
	for name, nodes := range d.members {
		role := d.Roles[name]
		role.Progress = d.progress(name, nodes, role.Stable, role.Progress)
		if !maps.Equal(role.Turns, was.Roles[name].Turns) {
			role.Since = d.now
		}
		d.Roles[name] = role
	}

	for kind, nodes := range d.kinds {
		standing := d.Kinds[kind.String()]
		p := d.progress(kind.Role, nodes, standing.Stable, standing.Progress)
		if p.Done+p.Waiting == 0 {
			p.State, p.Why = Untried, ""
		}
		if p.State == Untried && standing.State == Untried {
			p.Since = standing.Since
		}
		standing.Progress, standing.Next = p, nil
		d.Kinds[kind.String()] = standing
	}
}

// progress describes some nodes of a role.
func (d *decision) progress(role string, nodes group, stable string, was Progress) Progress {
	p := Progress{Since: was.Since}
	var waiting []string
	for _, node := range nodes.names() {
		switch r := nodes[node]; {
		case r.Released:
			p.Released++
		case !r.counts():
		case d.isDone(r):
			p.Done++
		default:
			waiting = append(waiting, node)
		}
	}

	p.Waiting, p.Next, p.State = len(waiting), waiting[:min(len(waiting), maxNext)], Stable
	if p.Waiting > 0 || p.Done == 0 || stable != d.candidate {
		p.State, p.Why = d.state(role, nodes, p, waiting)
	}
	if p.State != was.State || p.Done != was.Done {
		p.Since = d.now
	}
	return p
}

// isDone reports whether a node runs the candidate, and it or another of its kind has proved that.
func (d *decision) isDone(r Report) bool {
	if r.Unproved != d.candidate {
		return r.Runs == d.candidate
	}
	standing := d.Kinds[r.kind().String()]
	return standing.Proved == d.candidate || standing.Stable == d.candidate
}

// state returns the state of some nodes that are not stable, and why they wait.
func (d *decision) state(name string, nodes group, p Progress, waiting []string) (State, string) {
	role := d.Roles[name]
	if why := d.refusal(d.candidate, name); why != "" && len(nodes) > 0 {
		return Refused, why
	}

	held, trying := 0, false
	for _, node := range waiting {
		r := nodes[node]
		if why := r.refusal(d.candidate); why != "" {
			return Unusable, why
		}
		if r.Held == HoldUnusable {
			return Unusable, node + ": " + r.Why
		}
		_, hasTurn := role.Turns[node]
		held, trying = held+one(r.Held != ""), trying || hasTurn || r.Soaks
	}

	why := d.reason(role, nodes, waiting)
	proved := slices.ContainsFunc(role.Tried, func(node string) bool { return nodes[node].Runs == d.candidate })
	switch {
	case p.Done+p.Waiting == 0:
		return Empty, ""
	case trying && !proved:
		return Trying, why
	case !d.Paused.IsZero():
		return Held, pausedText
	case held == p.Waiting && held > 0, why == windowText(d.Limits.Window):
		return Held, why
	case proved:
		return Rolling, why
	case !role.Server && !d.Cleared:
		return Waiting, serversFirstText
	}
	return Waiting, why
}

// reason returns the most telling reason why some nodes wait. The cause on one node goes before its effect on the others.
func (d *decision) reason(role Role, nodes group, waiting []string) string {
	var cause, effect, queue, mute string
	for _, node := range waiting {
		r, answer := nodes[node], d.answers[node].Waits
		switch {
		case r.Draining != "":
			cause = cmp.Or(cause, node+" is drained: "+r.Draining+"; `kubectl delete pod` removes a pod that a budget keeps")
		case r.Unproved == d.candidate:
			cause = cmp.Or(cause, node+": "+r.Why)
		case answer == othersText:
			queue = answer
		case answer != "" || r.Why != "":
			effect = cmp.Or(effect, answer, r.Why)
		case r.Request == nil, !role.Troubled[node].IsZero():
			mute = cmp.Or(mute, node+" has not taken it yet: if this lasts, run `rekindle status` there, or terminate it")
		}
	}
	return cmp.Or(cause, effect, queue, mute)
}
