package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"

	"rekindle/agent/node/peer"
)

// errRefused makes memberlist ignore a node.
var errRefused = errors.New("refused")

// NotifyAlive implements memberlist.AliveDelegate. memberlist calls it before accepting an alive message.
func (m *members) NotifyAlive(n *memberlist.Node) error {
	if n.Name == m.self {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	mem, known := m.all[n.Name]
	if known && mem.state == peer.Alive && bytes.Equal(mem.raw, n.Meta) && mem.sameAddress(n) {
		return nil // the common case: each update arrives a dozen times
	}
	md, from, err := m.read(n)
	if err != nil {
		return err
	}
	// A process that left never returns. An alive message that arrives much later is a replay, not a straggler.
	if end := m.ended[run{n.Name, md.run}]; end.left {
		if time.Since(end.at) > stragglerWindow {
			m.refused(refusedReplayed, from)
		}
		return errRefused
	}
	if md.leaving && (!known || !mem.living()) {
		if known && mem.run == md.run {
			m.left(mem) // the leave message overtook the intent to leave
		}
		return errRefused
	}
	if known && mem.state == peer.Suspect && mem.run == md.run {
		m.setState(mem, peer.Alive) // memberlist does not report refutations
	}
	return nil
}

// read decodes and validates a node's metadata. It counts invalid metadata as refused.
func (m *members) read(n *memberlist.Node) (meta, net.Addr, error) {
	addr, _ := netip.AddrFromSlice(n.Addr)
	from := net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, n.Port))
	md, err := decode(m.cluster, n.Name, n.Meta)
	if err == nil {
		err = checkAddress(addr)
	}
	if err == nil && md.peer.Addresses[0] != addr.Unmap() {
		// The node would be probed at one address while its names resolve to others.
		err = fmt.Errorf("%s gossips at %s, which is not its first address", n.Name, addr)
	}
	if err == nil {
		return md, from, nil
	}
	reason := refusedMalformed
	if errors.Is(err, errCluster) {
		reason = refusedCluster
	}
	m.refused(reason, from)
	return md, from, err
}

// NotifyJoin implements memberlist.EventDelegate.
func (m *members) NotifyJoin(n *memberlist.Node) { m.handleAlive(n, "join") }

// NotifyUpdate implements memberlist.EventDelegate.
func (m *members) NotifyUpdate(n *memberlist.Node) { m.handleAlive(n, "update") }

func (m *members) handleAlive(n *memberlist.Node, event string) {
	md, err := decode(m.cluster, n.Name, n.Meta)
	if err != nil {
		return // NotifyAlive refused it before
	}
	addr, _ := netip.AddrFromSlice(n.Addr)
	received := claim{md, n.Meta, netip.AddrPortFrom(addr.Unmap(), n.Port)} // memberlist never writes to Meta
	m.mu.Lock()
	defer m.mu.Unlock()
	m.events[event]++
	mem := m.all[n.Name]
	switch {
	case mem == nil:
		mem = &member{}
		m.all[n.Name] = mem
	case !mem.living() && m.knownRun(mem, md.run):
		m.deferClaim(mem, received)
		return
	}
	m.accept(mem, received)
}

// NotifyLeave implements memberlist.EventDelegate. memberlist does not report whether a node failed or left, so a leaving node sets a
// flag in its metadata first.
func (m *members) NotifyLeave(n *memberlist.Node) {
	m.mu.Lock()
	defer m.mu.Unlock()
	mem := m.all[n.Name]
	if mem == nil {
		return
	}
	m.events["leave"]++
	mem.pending = nil
	if !mem.living() {
		return // its return was never verified
	}
	if mem.leaving {
		m.left(mem)
		return
	}
	m.setState(mem, peer.Dead)
	mem.pingsLeft = pingsAfterDeath
	signal(m.verifyNow)
}

// NotifyConflict implements memberlist.ConflictDelegate.
func (m *members) NotifyConflict(existing, _ *memberlist.Node) {
	m.mu.Lock()
	m.events["conflict"]++
	m.mu.Unlock()
	if existing.Name == m.self {
		m.conflicted()
	}
}

// suspect is called when a probe from this node fails.
func (m *members) suspect(instance string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mem := m.all[instance]; mem != nil && mem.state == peer.Alive {
		m.setState(mem, peer.Suspect)
	}
}

// NotifyPingComplete implements memberlist.PingDelegate.
func (m *members) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if mem := m.all[n.Name]; mem != nil && mem.state == peer.Suspect {
		m.setState(mem, peer.Alive)
	}
}

// AckPayload implements memberlist.PingDelegate.
func (m *members) AckPayload() []byte { return nil }
