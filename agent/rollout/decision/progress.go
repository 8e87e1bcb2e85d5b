package decision

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"rekindle/agent/rollout/record"
)

// restarted returns the progress with a new candidate.
func restarted(p record.Progress, now time.Time) record.Progress {
	if p.State == record.Empty || p.State == record.Untried {
		return p
	}
	return record.Progress{State: record.Waiting, Since: now, Waiting: p.Done + p.Waiting, Unreported: p.Unreported}
}

// describe updates the progress of the roles and kinds whose nodes are known.
func (d *decision) describe(was record.Record) {
	for name, nodes := range d.members {
		role := d.Roles[name]
		role.Progress = d.progress(name, nodes, role.Stable, role.Progress)
		if !maps.Equal(role.Turns, was.Roles[name].Turns) {
			role.Since = d.now
		}
		d.Roles[name] = role
	}

	for kind, nodes := range d.kinds {
		entry := d.Kinds[kind.String()]
		p := d.progress(kind.Role, nodes, entry.Stable, entry.Progress)
		if p.Done+p.Waiting == 0 {
			p.State, p.Why = record.Untried, ""
		}
		if p.State == record.Untried && entry.State == record.Untried {
			p.Since = entry.Since
		}
		entry.Progress, entry.Next = p, nil
		d.Kinds[kind.String()] = entry
	}
}

// progress describes some nodes of a role.
func (d *decision) progress(role string, nodes group, stable string, was record.Progress) record.Progress {
	p := record.Progress{Since: was.Since}
	var waiting []string
	for _, node := range nodes.names() {
		switch r := nodes[node]; {
		case r.Unreported:
			p.Unreported++
		case !r.Counts():
		case d.isDone(r):
			p.Done++
		default:
			waiting = append(waiting, node)
		}
	}

	p.Waiting, p.Next, p.State = len(waiting), waiting[:min(len(waiting), record.MaxNext)], record.Stable
	if p.Waiting > 0 || p.Done == 0 || stable != d.candidate {
		p.State, p.Why = d.state(role, nodes, p, waiting)
	}
	if p.State != was.State || p.Done != was.Done {
		p.Since = d.now
	}
	return p
}

// isDone reports whether a node runs the candidate, and a node of its kind has proved the candidate.
func (d *decision) isDone(r record.NodeReport) bool {
	if r.Unproved != d.candidate {
		return r.Runs == d.candidate
	}
	entry := d.Kinds[r.Kind().String()]
	return entry.Proved == d.candidate || entry.Stable == d.candidate
}

// state returns the state of some nodes that are not stable, and why they wait.
func (d *decision) state(name string, nodes group, p record.Progress, waiting []string) (record.State, string) {
	role := d.Roles[name]
	if why := d.WhyRefused(d.candidate, name); why != "" && len(nodes) > 0 {
		return record.Refused, why
	}

	held, trying := 0, false
	for _, node := range waiting {
		r := nodes[node]
		if why := r.WhyRefused(d.candidate); why != "" {
			return record.Unusable, why
		}
		if r.Held == record.HoldUnusable {
			return record.Unusable, node + ": " + r.Why
		}
		_, hasTurn := role.Turns[node]
		held, trying = held+one(r.Held != ""), trying || hasTurn || r.Soaks
	}

	why := d.reason(role, nodes, waiting)
	proved := slices.ContainsFunc(role.Tried, func(node string) bool { return nodes[node].Runs == d.candidate })
	switch {
	case p.Done+p.Waiting == 0:
		return record.Empty, ""
	case trying && !proved:
		return record.Trying, why
	case !d.Paused.IsZero():
		return record.Held, record.PausedText
	case held == p.Waiting && held > 0, why == record.WindowText(d.Limits.Window):
		return record.Held, why
	case proved:
		return record.Rolling, why
	case !role.Server && !d.Cleared:
		return record.Waiting, record.ServersFirstText
	}
	return record.Waiting, why
}

// reason returns the most useful reason why some nodes wait. The cause on one node comes before its effect on the other nodes.
func (d *decision) reason(role record.Role, nodes group, waiting []string) string {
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
		case r.Request == nil, !role.Unrecovered[node].IsZero():
			mute = cmp.Or(mute, node+" has not taken it yet: if this lasts, run `rekindle status` there, or terminate it")
		}
	}
	return cmp.Or(cause, effect, queue, mute)
}
