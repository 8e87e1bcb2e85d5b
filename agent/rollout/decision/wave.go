package decision

import (
	"slices"
	"time"

	"rekindle/agent/rollout/record"
)

// aloneFor is how long the first node of one role keeps the first nodes of other roles waiting. A node that goes back has done so
// by then.
const aloneFor = 30 * time.Minute

const othersText = "other nodes have their turn"

// wave decides how many nodes have a turn at once.
type wave struct {
	*decision
	busy      []busyNode
	proofs    map[record.Kind]int
	soaking   map[record.Kind]string // a node that needs only time to prove the candidate
	stillDown map[record.Kind]string // a node that runs the candidate, and is as down as before
	pools     map[record.Kind]int    // the number of workers in each pool
	zones     map[string]int
}

// busyNode is a node that has a turn.
type busyNode struct {
	record.Turn
	kind        record.Kind
	zone        string
	server      bool
	down        bool
	unrecovered bool
	firstOfRole bool // no node of its role has passed with the candidate
}

// poolOf returns the kind without its architecture.
func poolOf(k record.Kind) record.Kind { return record.Kind{Role: k.Role, Pool: k.Pool} }

func (d *decision) newWave() *wave {
	w := &wave{decision: d, proofs: map[record.Kind]int{}, soaking: map[record.Kind]string{}, stillDown: map[record.Kind]string{},
		pools: map[record.Kind]int{}, zones: map[string]int{}}
	for kind, nodes := range d.kinds {
		w.proofs[kind] = d.proofs(kind)
		for name, r := range nodes {
			if !r.Silent {
				w.pools[poolOf(kind)]++
				w.zones[r.Zone]++
			}
			switch {
			case r.Silent || r.Unproved != d.candidate:
			case r.Soaks:
				w.soaking[kind] = max(w.soaking[kind], name)
			case r.Down:
				w.stillDown[kind] = max(w.stillDown[kind], name)
			}
		}
	}

	for name, role := range d.Roles {
		for node, turn := range role.Turns {
			w.add(name, node, turn)
		}
	}
	return w
}

func (w *wave) add(name, node string, turn record.Turn) {
	role, r := w.Roles[name], w.members[name][node]
	w.busy = append(w.busy, busyNode{Turn: turn, kind: r.Kind(), zone: r.Zone, server: role.Server, down: r.Down,
		unrecovered: !role.Unrecovered[node].IsZero(), firstOfRole: len(role.Tried) == 0})
}

// admit gives a node a turn, or says why it has to wait.
func (w *wave) admit(node string, r record.NodeReport) (waits string) {
	role, kind, of := w.Roles[r.Role], r.Kind(), r.Request.For()
	entry, stuck := w.Kinds[kind.String()], w.stuck(kind, of)
	first := of != "" && entry.Proved != of && entry.Stable != of
	inVain := first && w.stillDown[kind] != "" && w.now.Sub(entry.Exposed) < patience
	switch {
	case stuck != "" && !r.Down: // a node that is down has nothing to lose, and the change may mend it
		return stuck
	case first && w.soaking[kind] != "" && !r.Down:
		return w.soaking[kind] + " must first be healthy for rollout.soak"
	case inVain && r.Down && !role.Server: // all servers may need the publication before any of them works
		return "the publication has not mended " + w.stillDown[kind] + ", so one more node that is down tries it every " + patience.String()
	case w.awaitsFirstOfRole(r), role.Server && !w.fitsServer(r), !role.Server && !w.fitsWorker(r, stuck != ""):
		return othersText
	}

	role.Turns[node] = record.Turn{Publication: of, Since: w.now, First: first, Silent: node != w.Instance && (role.Server || r.Down)}
	w.add(r.Role, node, role.Turns[node])
	if first {
		entry.Exposed = w.now
		w.Kinds[kind.String()] = entry
	}
	return ""
}

// awaitsFirstOfRole reports whether a node would be the first of its role, while another first node still has its turn. With this
// rule, a publication that breaks all kinds harms only one node.
func (w *wave) awaitsFirstOfRole(r record.NodeReport) bool {
	role, of := w.Roles[r.Role], r.Request.For()
	if of == "" || len(role.Tried) > 0 {
		return false
	}
	return slices.ContainsFunc(w.busy, func(b busyNode) bool {
		tries := b.firstOfRole && b.Publication == of && w.now.Sub(b.Since) < aloneFor
		urgent := r.Down && (b.server != role.Server || w.needsHelp(b))
		return tries && !urgent && b.kind != r.Kind()
	})
}

// needsHelp reports whether a server has not recovered from its turn, perhaps because another server must be mended first.
func (w *wave) needsHelp(b busyNode) bool {
	return b.server && b.down && w.now.Sub(b.Since) > record.ForgetAfter
}

// fitsServer lets the servers go one at a time.
func (w *wave) fitsServer(r record.NodeReport) bool {
	return !slices.ContainsFunc(w.busy, func(b busyNode) bool { return b.server && !(r.Down && w.needsHelp(b)) })
}

// fitsWorker lets the first worker of a kind go alone. Each proof makes room for one more worker, up to rollout.wavePercent of
// the cluster, of the pool and of the zone. A node that has not recovered takes room only while it blocks its kind.
func (w *wave) fitsWorker(r record.NodeReport, stuck bool) bool {
	kind := r.Kind()
	var all, inRole, inKind, inPool, inZone int
	for _, b := range w.busy {
		passedOver := b.unrecovered && !(stuck && b.kind == kind)
		if b.server || passedOver {
			continue
		}
		all++
		inRole += one(b.kind.Role == kind.Role)
		inKind += one(b.kind == kind)
		inPool += one(poolOf(b.kind) == poolOf(kind))
		inZone += one(b.zone == r.Zone)
	}
	if inRole == 0 { // every role has room for one turn, so no role holds up another
		return true
	}

	earned := inKind <= w.proofs[kind]
	if r.Request.For() == "" {
		earned = inRole <= w.Roles[r.Role].Restarted
	}
	percent := w.Limits.WavePercent
	fair := 100*inPool < percent*w.pools[poolOf(kind)] && 100*inZone < percent*w.zones[r.Zone]
	return earned && fair && all < w.Nodes*percent/100
}

func one(is bool) int {
	if is {
		return 1
	}
	return 0
}
