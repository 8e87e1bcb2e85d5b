package gossip

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"rekindle/agent/node/peer"
)

// peer.DeadPeerRetention sets how long a peer that died or left stays in Peers.
const (
	// reconnectTimeout is how long reconnectLoop searches for a dead peer, and how long messages of an ended run are refused. A longer
	// partition heals only through the seeds. A longer time costs a few failed connections per round to nodes that are gone for good.
	reconnectTimeout = 24 * time.Hour
	// maxGone limits the peers that are remembered after they died or left, so that years of node replacements do not leak memory.
	maxGone = 512
	// stragglerWindow is how long after a node left its peers may still report it alive because they have not heard yet.
	stragglerWindow = time.Minute
)

// member is the known state of an instance.
type member struct {
	claim
	state     peer.State
	since     time.Time
	through   string
	pending   *pendingClaim // an unverified claim that it is alive again
	pingsLeft int           // remaining pings to confirm that it is dead
}

// claim is the state received for an instance.
type claim struct {
	meta
	raw []byte         // meta as received
	at  netip.AddrPort // gossip address
}

func (m *member) living() bool { return m.state == peer.Alive || m.state == peer.Suspect }

func (m *member) sameAddress(n *memberlist.Node) bool {
	addr, ok := netip.AddrFromSlice(n.Addr)
	return ok && m.at == netip.AddrPortFrom(addr.Unmap(), n.Port)
}

// run is one process of an instance.
type run struct {
	instance string
	id       uint32
}

// ending records when a run ended, and whether it left gracefully or was replaced by another run.
type ending struct {
	at   time.Time
	left bool
}

// members is the membership state built from memberlist's events. It implements the delegates. memberlist calls them under its own lock,
// so they must not call back into memberlist.
type members struct {
	cluster, self string
	refused       func(reason string, from net.Addr)
	conflicted    func() // another address claims to be this instance

	mu        sync.Mutex
	all       map[string]*member
	ended     map[run]ending
	verifyNow chan struct{}             // a member needs to be verified
	through   map[netip.AddrPort]string // how the seeds that answered were found
	first     string                    // the first seed that answered, through which the other members were learned
	changed   chan struct{}
	events    map[string]uint64
}

func newMembers(cluster, self string, refused func(string, net.Addr), conflicted func()) *members {
	return &members{
		cluster: cluster, self: self, refused: refused, conflicted: conflicted,
		all: map[string]*member{}, ended: map[run]ending{}, verifyNow: make(chan struct{}, 1), through: map[netip.AddrPort]string{},
		changed: make(chan struct{}, 1), events: map[string]uint64{"join": 0, "update": 0, "leave": 0, "conflict": 0},
	}
}

// setState sets a member's state and signals the change. The caller holds mu.
func (m *members) setState(mem *member, state peer.State) {
	if mem.state != state {
		mem.state, mem.since = state, time.Now()
	}
	if !mem.living() {
		m.forget()
	}
	signal(m.changed)
}

// accept stores a claim and marks the member alive. The caller holds mu.
func (m *members) accept(mem *member, received claim) {
	if mem.peer.Instance != "" && mem.run != received.run {
		m.ended[run{mem.peer.Instance, mem.run}] = ending{at: time.Now()}
	}
	delete(m.ended, run{received.peer.Instance, received.run})
	mem.claim, mem.pending = received, nil
	if !mem.living() && mem.peer.Instance != m.self {
		mem.through = cmp.Or(m.through[mem.at], m.first)
	}
	m.setState(mem, peer.Alive)
}

// left records that a member's process has left, and has it pinged to be sure. The caller holds mu.
func (m *members) left(mem *member) {
	m.ended[run{mem.peer.Instance, mem.run}] = ending{time.Now(), true}
	m.setState(mem, peer.Left)
	mem.pingsLeft = pingsAfterDeath // any member can forge the announcement
	signal(m.verifyNow)
}

// stillAnswers makes a member that is said to have left acceptable again, because it has answered a ping.
func (m *members) stillAnswers(c claim) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for r, end := range m.ended {
		if r.instance == c.peer.Instance && end.left {
			m.ended[r] = ending{at: end.at}
		}
	}
}

// forget drops expired and excess entries, oldest members first. The caller holds mu.
func (m *members) forget() {
	var gone []*member
	for _, mem := range m.all {
		if !mem.living() {
			gone = append(gone, mem)
		}
	}
	newestFirst(gone)
	for i, mem := range gone {
		if i >= maxGone || time.Since(mem.since) > reconnectTimeout {
			delete(m.all, mem.peer.Instance)
		}
	}
	for r, end := range m.ended {
		if time.Since(end.at) > reconnectTimeout || len(m.ended) > 8*maxGone {
			delete(m.ended, r)
		}
	}
}

func newestFirst(all []*member) {
	slices.SortFunc(all, func(a, b *member) int { return b.since.Compare(a.since) })
}

// snapshot returns the live members and those gone for less than peer.DeadPeerRetention, sorted by instance.
func (m *members) snapshot() []peer.Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]peer.Status, 0, len(m.all))
	for _, mem := range m.all {
		if !mem.living() && time.Since(mem.since) > peer.DeadPeerRetention {
			continue
		}
		p := mem.peer
		p.Addresses, p.Pods = slices.Clone(p.Addresses), slices.Clone(p.Pods)
		all = append(all, peer.Status{
			Peer: p, State: mem.state, Since: mem.since, Mode: "gossip", Through: mem.through,
		})
	}
	slices.SortFunc(all, func(a, b peer.Status) int { return strings.Compare(a.Instance, b.Instance) })
	return all
}

// answered records that a seed answered, and how it was found.
func (m *members) answered(s Seed) {
	m.mu.Lock()
	defer m.mu.Unlock()
	through := s.String()
	if len(m.through) < maxGone {
		m.through[s.At] = through
	}
	if m.first == "" {
		m.first = through
	}
	for _, mem := range m.all {
		if mem.peer.Instance != m.self && mem.living() && (mem.through == "" || mem.at == s.At) {
			mem.through = through
		}
	}
}
