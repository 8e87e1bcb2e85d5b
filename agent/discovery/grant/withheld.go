package grant

import (
	"bytes"
	"slices"
	"time"
)

// A node that was stopped may have missed revocations that the others have forgotten since. So it uses its saved networks, but
// withholds each from its peers until one of them sends the same grant, or gossip hears its holder.

// MissedAfter is how long a node may be away and still learn of every revocation. It leaves time for the state syncs.
const MissedAfter = networkRevocationLife * 2 / 3

// confirmedWithin is how long the peers have to confirm the saved networks. A large book needs several state syncs.
const confirmedWithin = time.Hour

// Withhold keeps the networks that the book has now out of Export, until they are confirmed.
func (b *Book) Withhold() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for about, s := range b.held {
		s.withheld = s.Kind == Network && !s.Revoked
		b.held[about] = s
	}
}

// Withholds reports whether a network still awaits its confirmation.
func (b *Book) Withholds() bool {
	return slices.ContainsFunc(b.shuffled(), func(s signed) bool { return s.withheld })
}

// confirm notes that a peer has a grant.
func (b *Book) confirm(s signed) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if held := b.held[s.subject()]; held.withheld && bytes.Equal(held.raw, s.raw) {
		held.withheld = false
		b.held[s.subject()] = held
	}
}

// Settle confirms the withheld networks of the instances that gossip hears. Masters withhold nothing, so it drops the others once it
// has heard masters for confirmedWithin.
func (b *Book) Settle(heard map[string]bool) {
	b.mu.Lock()
	hearsMaster := false
	for _, s := range b.held {
		hearsMaster = hearsMaster || s.IsMaster() && heard[s.Instance]
	}
	if !hearsMaster {
		b.mastersSince = time.Time{}
	} else if b.mastersSince.IsZero() {
		b.mastersSince = time.Now()
	}

	overdue, before := hearsMaster && time.Since(b.mastersSince) > confirmedWithin, len(b.held)
	for about, s := range b.held {
		switch {
		case !s.withheld:
		case heard[s.Instance]:
			s.withheld = false
			b.held[about] = s
		case overdue:
			delete(b.held, about)
		}
	}
	dropped := len(b.held) < before
	b.mu.Unlock()

	if dropped {
		b.changed()
	}
}
