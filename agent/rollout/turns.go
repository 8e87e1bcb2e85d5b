package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"rekindle/internal/human"
)

// maxLost is how many nodes may vanish while they try a publication before it counts as refused. One may be a coincidence.
const maxLost = 2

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
		case r.took() == turn.Publication && !slices.Contains(role.Inconclusive, node):
			role.Inconclusive = append(slices.Clip(role.Inconclusive), node)
		case !exists && !foreseen && turn.First:
			role.Lost++
			if role.Lost >= maxLost {
				why := fmt.Sprintf("%d nodes vanished while they tried publication %s, last %s", role.Lost, turn.Publication, node)
				d.refuse(turn.Publication, Refusal{Role: name, Why: why, All: role.Server})
			}
		}
	}
	d.Roles[name] = role
}

// goesOn reports whether a node keeps its turn. A silent one keeps it while the turn may be the cause of its silence.
func (d *decision) goesOn(turn Turn, r Report) bool {
	age := d.now.Sub(turn.Since)
	switch {
	case r.Request == nil || r.Request.publication() != turn.Publication:
		return false
	case turn.Yields: // until its Node shows that the drain has stopped
		return r.Draining != "" || !r.Began.IsZero()
	case !r.Silent:
		return true
	case d.Roles[r.Role].Server:
		return !turn.Silent
	case turn.Silent:
		return age < stuckAfter
	}
	return turn.Publication == d.candidate || age < patience
}

// grantTurns answers the requests of a role's nodes.
func (d *decision) grantTurns(name string, wave *wave) {
	role, members := d.Roles[name], d.members[name]
	asking := slices.DeleteFunc(members.names(), func(node string) bool { return members[node].Request == nil })
	slices.SortStableFunc(asking, func(a, b string) int {
		return cmp.Or(members[a].rank()-members[b].rank(), role.Deferred[a].Compare(role.Deferred[b]))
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
		answer := Answer{Waits: human.When(turn.Yields, "its drain has not ended, so other nodes go first")}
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
func (r Report) rank() int {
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

// rank orders the roles by the first of their nodes that ask. Healthy servers cannot restart while a server of another role is down.
func (d *decision) rank(name string) int {
	first := Report{Silent: true}.rank()
	for _, r := range d.members[name] {
		if r.Request != nil {
			first = min(first, r.rank())
		}
	}
	return first
}

// forbidden says why a node may not have a turn now, however many others have one.
func (d *decision) forbidden(r Report) Answer {
	request := r.Request
	worker, why := !d.Roles[r.Role].Server, d.refusal(request.Publication, r.Role)
	switch {
	case r.Silent:
		return Answer{Waits: "the masters do not hear from this node"}
	case request.AnyTime:
	case why != "":
		return Answer{Waits: why, Refused: true}
	case !d.Paused.IsZero():
		return Answer{Waits: pausedText}
	case request.Publication != "" && request.Publication != d.candidate:
		return Answer{Waits: "the masters roll out another publication"}
	case request.Publication != "" && worker && !d.Cleared:
		return Answer{Waits: serversFirstText}
	case request.Ahead && d.masterBehind() != "":
		return Answer{Waits: d.masterBehind() + " must get the new version of Kubernetes first: run `systemctl restart rekindle` there, or terminate it"}
	}
	return Answer{}
}

// masterBehind names a master, alive or not, that has not taken the candidate, or returns "".
func (d *decision) masterBehind() string {
	for _, instance := range group(d.Servers).names() {
		if d.running.HoldsKubeletsBack(instance, d.now) && d.Servers[instance].took() != d.candidate {
			return instance
		}
	}
	return ""
}

const (
	pausedText       = "roll-outs are paused: run `rekindle rollout resume`"
	serversFirstText = "masters and etcd nodes go first"
)

func windowText(window string) string { return "changes are applied in the window " + window }
