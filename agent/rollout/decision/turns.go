package decision

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"rekindle/agent/rollout/record"
	"rekindle/internal/human"
)

// MaxLost is how many nodes may vanish while they try a publication before it counts as refused. One may be a coincidence.
const MaxLost = 2

// endTurns records the outcome of a role's turns.
func (d *decision) endTurns(name string) {
	role := d.Roles[name]
	for _, node := range slices.Sorted(maps.Keys(role.Turns)) {
		turn := role.Turns[node]
		r, exists := d.members[name][node]
		if d.goesOn(turn, r) {
			turn.Silent, turn.Yields = turn.Silent && node != d.Instance, d.mustYield(node, turn, r)
			role.Turns[node] = turn
			continue
		}

		delete(role.Turns, node)
		passed := r.Runs == turn.Publication || r.Unproved == turn.Publication && r.Soaks
		foreseen := turn.Silent || d.Workers[node].Ending || d.Servers[node].Ending
		switch {
		case turn.Yields:
			role.Deferred[node] = d.now
		case turn.Publication == "" && exists && !r.Down:
			role.Restarted++
		case turn.Publication == "" || turn.Publication != d.candidate:
		case passed && !r.Down && !slices.Contains(role.Tried, node):
			role.Tried = append(role.Tried, node)
		case r.Took() == turn.Publication && !slices.Contains(role.Inconclusive, node):
			role.Inconclusive = append(slices.Clip(role.Inconclusive), node)
		case !exists && !foreseen && turn.First:
			role.Lost++
			if role.Lost >= MaxLost {
				why := fmt.Sprintf("%d nodes vanished while they tried publication %s, last %s", role.Lost, turn.Publication, node)
				d.refuse(turn.Publication, record.Refusal{Role: name, Why: why, All: role.Server})
			}
		}
	}
	d.Roles[name] = role
}

// goesOn reports whether a node keeps its turn. A silent node keeps the turn as long as the turn may be the cause of its silence.
func (d *decision) goesOn(turn record.Turn, r record.NodeReport) bool {
	age := d.now.Sub(turn.Since)
	switch {
	case r.Request == nil || r.Request.For() != turn.Publication:
		return false
	case turn.Yields: // the turn lasts until the Node shows that the drain has stopped
		return r.Draining != "" || !r.Began.IsZero()
	case !r.Silent:
		return true
	case d.Roles[r.Role].Server:
		return !turn.Silent
	case turn.Silent:
		return age < StuckAfter
	}
	return turn.Publication == d.candidate || age < patience
}

// grantTurns answers the requests of a role's nodes.
func (d *decision) grantTurns(name string, wave *wave) {
	role, members := d.Roles[name], d.members[name]
	asking := slices.DeleteFunc(members.names(), func(node string) bool { return members[node].Request == nil })
	slices.SortStableFunc(asking, func(a, b string) int {
		return cmp.Or(role.Deferred[a].Compare(role.Deferred[b]), rank(members[a])-rank(members[b])) // a node that has yielded goes last
	})
	if len(asking) == 0 {
		role.Restarted = 0
		if role.Stable == d.candidate {
			role.Tried, role.Inconclusive = nil, nil
		}
		d.Roles[name] = role
	}

	for _, node := range asking {
		r := members[node]
		turn, has := role.Turns[node]
		answer := record.Answer{Waits: human.When(turn.Yields, "its drain has not ended, so other nodes go first")}
		if !has {
			answer = d.forbidden(r)
		}
		if !has && answer.Waits == "" {
			answer.Waits = wave.admit(node, r)
		}
		answer.Granted = answer.Waits == ""
		d.answers[node] = answer
	}
}

// rank orders the nodes that ask for a turn. A node that restarts already comes first, because a damaged record may have lost its turn.
// Nodes that are down come next. A node that cannot start the probe's pod proves less than the other nodes, so it follows them.
func rank(r record.NodeReport) int {
	switch {
	case !r.Began.IsZero():
		return 0
	case r.Down && !r.Silent:
		return 1
	case !r.Silent:
		return 2 + one(r.Skips)
	}
	return 4
}

// roleRank orders the roles by the most urgent request of their nodes. Healthy servers cannot restart while a server of another
// role is down.
func (d *decision) roleRank(name string) int {
	first := rank(record.NodeReport{Silent: true})
	for _, r := range d.members[name] {
		if r.Request != nil {
			first = min(first, rank(r))
		}
	}
	return first
}

// forbidden says why a node may not have a turn now, even if no other node has a turn.
func (d *decision) forbidden(r record.NodeReport) record.Answer {
	request := r.Request
	worker, why := !d.Roles[r.Role].Server, d.WhyRefused(request.Publication, r.Role)
	switch {
	case r.Silent:
		return record.Answer{Waits: "the masters do not hear from this node"}
	case request.AnyTime:
	case why != "":
		return record.Answer{Waits: why, Refused: true}
	case !d.Paused.IsZero():
		return record.Answer{Waits: record.PausedText}
	case request.Publication != "" && request.Publication != d.candidate:
		return record.Answer{Waits: "the masters roll out another publication"}
	case request.Publication != "" && worker && !d.Cleared:
		return record.Answer{Waits: record.ServersFirstText}
	case request.Ahead && d.masterBehind() != "":
		return record.Answer{Waits: d.masterBehind() +
			" must get the new version of Kubernetes first: run `systemctl restart rekindle` there, or terminate it"}
	}
	return record.Answer{}
}

// masterBehind names a master, alive or not, that has not taken the candidate, or returns "".
func (d *decision) masterBehind() string {
	for _, instance := range group(d.Servers).names() {
		if d.Running.HoldsKubeletsBack(instance, d.now) && d.Servers[instance].Took() != d.candidate {
			return instance
		}
	}
	return ""
}
