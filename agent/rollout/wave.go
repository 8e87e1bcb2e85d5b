package rollout

import (
	"slices"
	"time"
)

// aloneFor is how long the first node of one role keeps those of other roles waiting. By then it has gone back, if it ever will.
const aloneFor = 30 * time.Minute

const othersText = "other nodes have their turn"

// wave decides how many nodes have a turn at once.
type wave struct {
	*decision
	busy    []busyNode
	proofs  map[Kind]int
	soaking map[Kind]string // a node that needs only time to prove the candidate
	ailing  map[Kind]string // a node that runs the candidate, and is as down as before
	pools   map[Kind]int    // how many workers each has
	zones   map[string]int
}

// busyNode is a node that has a turn.
type busyNode struct {
	Turn
	kind     Kind
	zone     string
	server   bool
	down     bool
	troubled bool
	pioneer  bool // no node of its role has passed with the candidate
}

// pool returns the kind without its architecture.
func (k Kind) pool() Kind { return Kind{Role: k.Role, Pool: k.Pool} }

func (d *decision) newWave() *wave {
	w := &wave{decision: d, proofs: map[Kind]int{}, soaking: map[Kind]string{}, ailing: map[Kind]string{},
		pools: map[Kind]int{}, zones: map[string]int{}}
	for kind, nodes := range d.kinds {
		w.proofs[kind] = d.proofs(kind)
		for name, r := range nodes {
			if !r.Silent {
				w.pools[kind.pool()]++
				w.zones[r.Zone]++
			}
			switch {
			case r.Silent || r.Unproved != d.candidate:
			case r.Soaks:
				w.soaking[kind] = max(w.soaking[kind], name)
			case r.Down:
				w.ailing[kind] = max(w.ailing[kind], name)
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

func (w *wave) add(name, node string, turn Turn) {
	role, r := w.Roles[name], w.members[name][node]
	w.busy = append(w.busy, busyNode{Turn: turn, kind: r.kind(), zone: r.Zone, server: role.Server, down: r.Down,
		troubled: !role.Troubled[node].IsZero(), pioneer: len(role.Tried) == 0})
}

// admit gives a node a turn, or says why it has to wait.
func (w *wave) admit(node string, r Report) (waits string) {
	role, kind, of := w.Roles[r.Role], r.kind(), r.Request.publication()
	standing, stuck := w.Kinds[kind.String()], w.stuck(kind, of)
	first := of != "" && standing.Proved != of && standing.Stable != of
	inVain := first && w.ailing[kind] != "" && w.now.Sub(standing.Exposed) < patience
	switch {
	case stuck != "" && !r.Down: // a node that is down has nothing to lose, and the change may mend it
		return stuck
	case first && w.soaking[kind] != "" && !r.Down:
		return w.soaking[kind] + " must first be healthy for rollout.soak"
	case inVain && r.Down && !role.Server: // servers may all need it before one works
		return "the publication has not mended " + w.ailing[kind] + ", so one more node that is down tries it every " + patience.String()
	case w.awaitsPioneer(r), role.Server && !w.fitsServer(r), !role.Server && !w.fitsWorker(r, stuck != ""):
		return othersText
	}

	role.Turns[node] = Turn{Publication: of, Since: w.now, First: first, Silent: node != w.Instance && (role.Server || r.Down)}
	w.add(r.Role, node, role.Turns[node])
	if first {
		standing.Exposed = w.now
		w.Kinds[kind.String()] = standing
	}
	return ""
}

// awaitsPioneer reports whether a node would be the first of its role while the first of any role has its turn. So a publication that
// breaks all kinds harms one node.
func (w *wave) awaitsPioneer(r Report) bool {
	role, of := w.Roles[r.Role], r.Request.publication()
	if of == "" || len(role.Tried) > 0 {
		return false
	}
	return slices.ContainsFunc(w.busy, func(b busyNode) bool {
		tries := b.pioneer && b.Publication == of && w.now.Sub(b.Since) < aloneFor
		urgent := r.Down && (b.server != role.Server || w.needsHelp(b))
		return tries && !urgent && b.kind != r.kind()
	})
}

// needsHelp reports whether a server has not recovered from its turn, and may need another one to be mended first.
func (w *wave) needsHelp(b busyNode) bool {
	return b.server && b.down && w.now.Sub(b.Since) > forgetAfter
}

// fitsServer lets the servers go one at a time.
func (w *wave) fitsServer(r Report) bool {
	return !slices.ContainsFunc(w.busy, func(b busyNode) bool { return b.server && !(r.Down && w.needsHelp(b)) })
}

// fitsWorker lets the first worker of a kind go alone. Each proof makes room for one more, up to rollout.wavePercent of the cluster, of
// the pool and of the zone. A troubled node takes room only while it keeps its kind stuck.
func (w *wave) fitsWorker(r Report, stuck bool) bool {
	kind := r.kind()
	var all, inRole, inKind, inPool, inZone int
	for _, b := range w.busy {
		passedOver := b.troubled && !(stuck && b.kind == kind)
		if b.server || passedOver {
			continue
		}
		all++
		inRole += one(b.kind.Role == kind.Role)
		inKind += one(b.kind == kind)
		inPool += one(b.kind.pool() == kind.pool())
		inZone += one(b.zone == r.Zone)
	}
	if inRole == 0 { // so that no role holds another one up
		return true
	}

	earned := inKind <= w.proofs[kind]
	if r.Request.publication() == "" {
		earned = inRole <= w.Roles[r.Role].Restarted
	}
	percent := w.Limits.WavePercent
	fair := 100*inPool < percent*w.pools[kind.pool()] && 100*inZone < percent*w.zones[r.Zone]
	return earned && fair && all < w.Nodes*percent/100
}

func one(is bool) int {
	if is {
		return 1
	}
	return 0
}
