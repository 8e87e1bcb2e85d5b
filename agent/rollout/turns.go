package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"
)

const (
	// stuckAfter is how long a node may be in its turn before it stops the other nodes of its role. About 30 seconds is typical. A shorter
	// time pauses a wave for nodes that are only slow; a longer one lets the rest of the wave go on past a broken node.
	stuckAfter = 2 * time.Minute
	// aloneFor is how long the first node of one role keeps those of other roles waiting. By then it has gone back, if it ever will.
	aloneFor = 30 * time.Minute
	// maxLost is how many nodes may vanish while they try a publication before it counts as refused. One may be a coincidence.
	maxLost = 2
)

// endTurns records the outcome of a role's turns. A worker's refusal counts only if it was given a turn for that publication.
func (d *decision) endTurns(name string) {
	role := d.Roles[name]
	for _, node := range slices.Sorted(maps.Keys(d.members[name])) {
		v := d.members[name][node].Refused
		if v != nil && (role.Server || role.Turns[node].Of == v.Of || v.Of == d.candidate && slices.Contains(role.Tried, node)) {
			d.refuse(v.Of, Refusal{Role: name, Why: v.Why, All: role.Server})
		}
	}

	for _, node := range slices.Sorted(maps.Keys(role.Turns)) {
		turn := role.Turns[node]
		r, exists := d.members[name][node]
		expired := turn.Silent && r.Silent && d.now.Sub(turn.Since) >= stuckAfter
		if r.Request != nil && r.Request.publication() == turn.Of && !expired {
			turn.Silent = turn.Silent && node != d.Instance
			role.Turns[node] = turn
			continue
		}

		delete(role.Turns, node)
		switch {
		case turn.Of == "" && exists && !r.Down:
			role.Restarted++
		case turn.Of == "" || turn.Of != d.candidate:
		case r.Runs == turn.Of && !r.Down && !slices.Contains(role.Tried, node):
			role.Tried = append(role.Tried, node)
		case !exists && !turn.Silent && len(role.Tried) == 0:
			role.Lost++
			if role.Lost >= maxLost {
				why := fmt.Sprintf("%d nodes vanished while they tried publication %s, last %s", role.Lost, turn.Of, node)
				d.refuse(turn.Of, Refusal{Role: name, Why: why, All: role.Server})
			}
		}
	}
	d.Roles[name] = role
}

// refuse adds a role's first refusal of a listed publication.
func (d *decision) refuse(id string, refusal Refusal) {
	at := d.position(id)
	if at >= 0 && !slices.ContainsFunc(d.Publications[at].Refusals, func(r Refusal) bool { return r.Role == refusal.Role }) {
		d.Publications[at].Refusals = append(slices.Clip(d.Publications[at].Refusals), refusal)
	}
}

// grantTurns answers the requests of a role's nodes.
func (d *decision) grantTurns(name string) {
	members := d.members[name]
	asking := slices.DeleteFunc(slices.Collect(maps.Keys(members)), func(node string) bool { return members[node].Request == nil })
	slices.SortFunc(asking, func(a, b string) int { return cmp.Or(members[a].rank()-members[b].rank(), cmp.Compare(a, b)) })

	role, stuck := d.Roles[name], d.stuck(name)
	if role.Turns == nil {
		role.Turns = map[string]Turn{}
	}
	if len(asking) == 0 {
		role.Restarted = 0
		if role.Stable == d.candidate {
			role.Tried = nil
		}
	}
	d.Roles[name] = role

	for _, node := range asking {
		r := members[node]
		_, has := role.Turns[node]
		answer := Answer{}
		if !has {
			answer = d.forbidden(name, r.Request)
		}
		switch {
		case has || answer.Waits != "":
		case stuck != "" && !r.Down: // a node that is down has nothing to lose, and the change may mend it
			answer.Waits = stuck
		case !d.hasRoom(name, r):
			answer.Waits = "other nodes have their turn"
		default:
			role.Turns[node] = Turn{Of: r.Request.publication(), Since: d.now, Silent: r.Silent || role.Server && node != d.Instance}
		}
		answer.Granted = answer.Waits == ""
		d.answers[node] = answer
	}
}

// rank orders the nodes that ask. First come those that a master of an earlier release has told to restart, then those that are down.
func (r Report) rank() int {
	switch {
	case !r.Began.IsZero():
		return 0
	case r.Down && !r.Silent:
		return 1
	case !r.Silent:
		return 2
	}
	return 3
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

// forbidden says why no node of a role may take a publication now.
func (d *decision) forbidden(name string, request *Request) Answer {
	worker, why := !d.Roles[name].Server, d.refusal(request.Of, name)
	switch {
	case request.AnyTime:
	case why != "":
		return Answer{Waits: why, Refused: true}
	case !d.Paused.IsZero():
		return Answer{Waits: pausedText}
	case request.Of != "" && request.Of != d.candidate:
		return Answer{Waits: "the masters roll out another publication"}
	case request.Of != "" && worker && !d.Cleared:
		return Answer{Waits: "masters and etcd nodes go first"}
	case worker && !d.Limits.Open(d.now):
		return Answer{Waits: windowText(d.Limits.Window)}
	}
	return Answer{}
}

const pausedText = "roll-outs are paused: run `rekindle rollout resume`"

func windowText(window string) string { return "changes are applied in the window " + window }

// stuck describes a node of the role that has not recovered from its turn, or returns "".
func (d *decision) stuck(name string) string {
	role, members := d.Roles[name], d.members[name]
	late := slices.DeleteFunc(slices.Sorted(maps.Keys(role.Turns)), func(node string) bool {
		began := members[node].Began
		return began.IsZero() || role.Turns[node].Silent && members[node].Silent || d.now.Sub(began) <= stuckAfter
	})
	for _, node := range role.Tried {
		if members[node].Down {
			late = append(late, node)
		}
	}
	if len(late) == 0 {
		return ""
	}
	return late[0] + " has had its turn and is not healthy: fix it, revert the change, or terminate it"
}

// hasRoom reports whether one more node of a role may have a turn. Servers go one at a time. The first worker of a role goes alone, and
// each one that is healthy afterwards makes room for one more, up to rollout.wavePercent.
func (d *decision) hasRoom(name string, asks Report) bool {
	role, of := d.Roles[name], asks.Request.publication()
	proofs := len(role.Tried)
	if of == "" {
		proofs = role.Restarted
	}

	active := 0
	for _, other := range d.Roles {
		for node, turn := range other.Turns {
			if asks.Down && d.Servers[node].Down && d.now.Sub(turn.Since) > forgetAfter {
				continue // that server has not recovered, and may need this one to be mended first
			}
			if other.Server == role.Server {
				active++
			}
			bothFirst := of != "" && proofs == 0 && turn.Of == of && len(other.Tried) == 0 && (other.Server == role.Server || !asks.Down)
			if bothFirst && d.now.Sub(turn.Since) < aloneFor {
				return false
			}
		}
	}
	if role.Server {
		return active == 0
	}

	// A role without a turn always gets one, so that a stuck node of another role cannot hold it up for ever.
	return len(role.Turns) == 0 || len(role.Turns) <= proofs && active < d.Nodes*d.Limits.WavePercent/100
}
