package decision

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"rekindle/agent/rollout/record"
	"rekindle/internal/human"
)

const (
	// StuckAfter is how long a node may be in its turn before it stops the other nodes of its kind. About 30 seconds is typical. A shorter
	// time pauses a wave for nodes that are only slow; a longer one lets the rest of the wave go on past a broken node.
	StuckAfter = 2 * time.Minute
	// patience is how long one node may hold its kind up. A node that a publication has cut off needs timeouts.unit to go back, so a
	// shorter time exposes a second node. A longer one delays roll-outs past a dead node or a blocked drain.
	patience = 15 * time.Minute
	// drainAgainFor is how long a node may be drained once it has given a turn up.
	drainAgainFor = time.Hour
)

// noteUnrecovered records which nodes of a role have not recovered from their turns, and since when.
func (d *decision) noteUnrecovered(name string) {
	role, members := d.Roles[name], d.members[name]
	unrecovered := map[string]time.Time{}
	// No node can recover while the API is down, so a master that has just begun to lead gives the nodes their time again.
	watched := d.now.Sub(d.Servers[d.Instance].Leads) > StuckAfter
	for node := range role.Turns {
		began := members[node].Began
		overdue := !began.IsZero() && d.now.Sub(began) > StuckAfter
		if overdue && (watched || !role.Unrecovered[node].IsZero()) {
			unrecovered[node] = cmp.Or(role.Unrecovered[node], d.now)
		}
	}
	for _, node := range role.Tried {
		if members[node].Down {
			unrecovered[node] = cmp.Or(role.Unrecovered[node], d.now)
		}
	}

	role.Unrecovered = unrecovered
	maps.DeleteFunc(role.Deferred, func(node string, _ time.Time) bool { return members[node].Request == nil })
	d.Roles[name] = role
}

// stuck describes the nodes that block their kind's turns for the publication of, or for other restarts if of is "". It returns
// "" if no node does. A single node stops blocking after a while if it is silent, or if the publication works on another node.
func (d *decision) stuck(kind record.Kind, of string) string {
	role, nodes := d.Roles[kind.Role], d.kinds[kind]
	var all []string
	for node := range role.Unrecovered {
		turn, hasTurn := role.Turns[node]
		sameCause := of != "" || hasTurn && turn.Publication == ""
		if _, ofKind := nodes[node]; ofKind && sameCause {
			all = append(all, node)
		}
	}
	if len(all) == 0 {
		return ""
	}

	first := slices.Min(all)
	if len(all) == 1 && d.now.Sub(role.Unrecovered[first]) >= patience {
		worksThere := func(node string) bool { return node != first && nodes[node].Runs == d.candidate }
		if nodes[first].Silent || slices.ContainsFunc(role.Tried, worksThere) {
			return ""
		}
	}
	return first + " has had its turn and is not healthy" + human.When(len(all) > 1, fmt.Sprintf(", like %d more", len(all)-1)) +
		": fix or terminate it, or run `rekindle rollout undo`, or `rekindle rollout retry` if the cause lies elsewhere"
}

// mustYield reports whether a worker's drain has kept other nodes waiting for too long.
func (d *decision) mustYield(node string, turn record.Turn, r record.NodeReport) bool {
	role, limit := d.Roles[r.Role], patience
	if !role.Deferred[node].IsZero() {
		limit = drainAgainFor
	}
	if role.Server || !r.Began.IsZero() || d.now.Sub(turn.Since) < limit {
		return false
	}
	return d.members[r.Role].count(func(r record.NodeReport) bool { return r.Request != nil && !r.Silent }) > len(role.Turns)
}
