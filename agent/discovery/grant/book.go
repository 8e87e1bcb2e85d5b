package grant

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"rekindle/agent/discovery"
	"rekindle/agent/pki"
)

// maxRelayed is the most new grants in one message that a node passes on. More come only when it catches up, and are no news to the others.
const maxRelayed = 16

// Book holds the newest grant of each kind and instance. It implements gossip.Ledger, and is safe for concurrent use.
type Book struct {
	cluster string
	trusted func() []*x509.Certificate
	changed func()

	mu   sync.Mutex
	held map[subject]signed
	news map[subject]bool // not broadcast yet

	mastersSince time.Time // since when gossip hears a master; zero while it hears none
}

// NewBook returns an empty book. trusted returns the certificates of the Kubernetes authority, or nil while the node has none. changed is
// called after each change, and must not block.
func NewBook(cluster string, trusted func() []*x509.Certificate, changed func()) *Book {
	return &Book{cluster: cluster, trusted: trusted, changed: changed, held: map[subject]signed{}, news: map[subject]bool{}}
}

// Grants returns all grants and revocations, sorted by kind and instance.
func (b *Book) Grants() []Grant {
	var all []Grant
	for _, s := range b.sorted() {
		all = append(all, s.Grant)
	}
	return all
}

// Merge implements gossip.Ledger. It stops at the first grant that is malformed or forged, so a flood of them costs one verification.
func (b *Book) Merge(message []byte) error {
	trusted := sync.OnceValue(b.trusted)
	var verified []signed
	defer func() { b.keep(verified, len(verified) <= maxRelayed) }()

	for len(message) > 0 {
		s, rest, err := parse(message)
		if err != nil {
			return fmt.Errorf("grant: %w", err)
		}
		message = rest
		if !b.isNews(s.Grant) {
			b.confirm(s)
			continue
		}

		err = s.verify(b.cluster, trusted())
		switch {
		case err == nil:
			verified = append(verified, s)
		case !errors.Is(err, errUnknownKey): // an unknown key is normal during a boot and a rotation
			return fmt.Errorf("grant for %.80q: %w", s.Instance, err)
		}
	}
	return nil
}

// Restore adds the grants that this node has from Save. It verified them before, perhaps with a key that it no longer has.
func (b *Book) Restore(saved []byte) error {
	var all []signed
	for len(saved) > 0 {
		s, rest, err := parse(saved)
		if err != nil {
			return fmt.Errorf("grant: %w", err)
		}
		all, saved = append(all, s), rest
	}
	b.keep(all, false)
	return nil
}

// Export implements gossip.Ledger. If not all grants fit in limit bytes, it returns the servers' and a random part of the others.
func (b *Book) Export(limit int) []byte {
	return b.encode(limit, func(s signed) bool { return s.withheld })
}

// Save is Export for this node's disk: it includes the withheld grants.
func (b *Book) Save(limit int) []byte { return b.encode(limit, func(signed) bool { return false }) }

func (b *Book) encode(limit int, skip func(signed) bool) (message []byte) {
	all, size := slices.DeleteFunc(b.sorted(), skip), 0
	for _, s := range all {
		size += len(s.raw)
	}
	if size > limit {
		all = slices.DeleteFunc(b.shuffled(), skip)
	}

	for _, s := range all {
		if len(message)+len(s.raw) > limit {
			break
		}
		message = append(message, s.raw...)
	}
	return message
}

// TakeNews implements gossip.Ledger.
func (b *Book) TakeNews() (messages [][]byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for about := range b.news {
		if s, ok := b.held[about]; ok {
			messages = append(messages, s.raw)
		}
	}
	clear(b.news)
	return messages
}

// Issue signs the wanted grants, and returns those that were new. It skips a grant that the book has already, unless that one has another
// key's signature, or a later grant contradicts it. Issue sets their dates, later than all others whatever this machine's clock says.
func (b *Book) Issue(authority *pki.Authority, wanted ...Grant) (issued []Grant, err error) {
	held := b.sorted()
	current, date := uncontradicted(held), time.Now()
	for _, s := range held {
		if next := s.Issued.Add(time.Millisecond); next.After(date) {
			date = next
		}
	}

	var fresh []signed
	var errs []error
	for _, g := range wanted {
		if s, ok := current[g.subject()]; ok && s.says(g) && s.signedBy(authority.Certificates[0]) {
			continue
		}
		g.Issued = date
		s, err := b.signed(g, authority)
		if err != nil {
			errs = append(errs, fmt.Errorf("grant for %s: %w", g.Instance, err))
			continue
		}
		fresh, issued = append(fresh, s), append(issued, s.Grant)
	}
	b.keep(fresh, true)
	return issued, errors.Join(errs...)
}

// signed signs a grant and reads it back, so that a master never spreads one that nodes cannot parse.
func (b *Book) signed(g Grant, authority *pki.Authority) (signed, error) {
	data, err := sign(b.cluster, g, authority)
	if err != nil {
		return signed{}, err
	}
	s, _, err := parse(data)
	return s, err
}

// uncontradicted returns the grants none of whose networks a later grant gives to another instance.
func uncontradicted(all []signed) map[subject]signed {
	all = slices.SortedFunc(slices.Values(all), func(a, b signed) int { return b.Issued.Compare(a.Issued) })
	current := map[subject]signed{}
	var owners discovery.Owners
	for _, s := range all {
		if s.Revoked || owners.Take(s.Instance, s.networks()...) == "" {
			current[s.subject()] = s
		}
	}
	return current
}

// isNews reports whether a grant would change the book.
func (b *Book) isNews(g Grant) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.replaces(g)
}

// replaces reports whether a grant is later than the book's. The caller holds mu.
func (b *Book) replaces(g Grant) bool {
	held, ok := b.held[g.subject()]
	if !ok {
		return !g.expired(time.Now())
	}
	return g.Issued.After(held.Issued)
}

// keep stores verified grants. With relay, they are broadcast.
func (b *Book) keep(all []signed, relay bool) {
	b.mu.Lock()
	changed := false
	for _, s := range all {
		if !b.replaces(s.Grant) {
			continue
		}
		b.held[s.subject()], changed = s, true
		if relay {
			b.news[s.subject()] = true
		}
	}
	b.mu.Unlock()

	if changed {
		b.changed()
	}
}

// shuffled drops the expired revocations, and returns the other grants: by kind, and otherwise in random order.
func (b *Book) shuffled() []signed {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(b.held, func(_ subject, s signed) bool { return s.expired(now) })

	all := slices.Collect(maps.Values(b.held))
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] }) // a map's order varies too little
	slices.SortStableFunc(all, func(a, b signed) int { return cmp.Compare(a.Kind, b.Kind) })
	return all
}

func (b *Book) sorted() []signed {
	all := b.shuffled()
	slices.SortFunc(all, func(a, b signed) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Instance, b.Instance)) })
	return all
}
