package gossip

import (
	"context"
	"math/rand/v2"
	"net/netip"

	"github.com/hashicorp/memberlist"
)

// Ledger holds signed statements, which gossip spreads besides the members' claims. Gossip calls it concurrently, and does not look into
// the messages.
type Ledger interface {
	// Merge adds the new statements of a message from any member. An error means that the message is malformed or forged. Merge must not
	// keep the message's memory.
	Merge(message []byte) error
	// Export returns a message with all statements, or with as many as fit in limit bytes.
	Export(limit int) []byte
	// TakeNews returns a message for each statement to be broadcast, once.
	TakeNews() [][]byte
}

const (
	// maxLedgerSize is the ledger's share of maxStreamBody. It holds 6,000 grants with an ECDSA signature, or 3,000 with one of RSA.
	maxLedgerSize = 1 << 20
	// maxQueuedNews limits the broadcasts that wait. Those that are dropped reach the members with a state sync.
	maxQueuedNews = 4096
)

// news is a broadcast that replaces no other. It implements memberlist.UniqueBroadcast.
type news []byte

func (n news) Message() []byte                     { return n }
func (news) Invalidates(memberlist.Broadcast) bool { return false }
func (news) Finished()                             {}
func (news) UniqueBroadcast()                      {}

// NotifyMsg implements memberlist.Delegate.
func (d delegate) NotifyMsg(message []byte) {
	if d.ledger == nil {
		return
	}
	if err := d.ledger.Merge(message); err != nil {
		d.counts.refuse(refusedForged, nil) // memberlist does not name the sender
		d.log.Debug("gossip: ledger", "err", err)
	}
}

// GetBroadcasts implements memberlist.Delegate.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	if d.ledger == nil {
		return nil
	}
	for _, message := range d.ledger.TakeNews() {
		d.broadcasts.QueueBroadcast(news(message))
		d.broadcasts.Prune(maxQueuedNews)
	}
	return d.broadcasts.GetBroadcasts(overhead, limit)
}

// LocalState implements memberlist.Delegate.
func (d delegate) LocalState(bool) []byte {
	if d.ledger == nil {
		return nil
	}
	return d.ledger.Export(maxLedgerSize)
}

// MergeRemoteState implements memberlist.Delegate.
func (d delegate) MergeRemoteState(message []byte, _ bool) { d.NotifyMsg(message) }

// CatchUp syncs the state with a random member that has a ledger, if there is one. A broadcast can miss a node.
func (g *Gossip) CatchUp(ctx context.Context) error {
	holders := g.members.withLedger()
	if len(holders) == 0 {
		return nil
	}
	_, err := g.Join(ctx, []Seed{{At: holders[rand.IntN(len(holders))]}})
	return err
}

// withLedger returns the addresses of the other live members that have a ledger.
func (m *members) withLedger() (all []netip.AddrPort) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, mem := range m.all {
		if mem.ledger && mem.living() && mem.peer.Instance != m.self {
			all = append(all, mem.at)
		}
	}
	return all
}
