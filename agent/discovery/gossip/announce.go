package gossip

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"rekindle/agent/node/peer"
)

// Update changes this node's metadata; the instance must stay the same. Peers see the change within seconds. Changes are broadcast at
// most once a second.
func (g *Gossip) Update(p peer.Peer) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.Instance != g.self.peer.Instance {
		return fmt.Errorf("gossip: this is instance %s, not %s", g.self.peer.Instance, p.Instance)
	}
	before := g.encoded
	m := g.self
	m.peer = p
	if err := g.setMeta(m); err != nil {
		return err
	}
	if !bytes.Equal(before, g.encoded) {
		signal(g.announce)
	}
	return nil
}

// setMeta sets the metadata for the next announcement. The caller holds mu.
func (g *Gossip) setMeta(m meta) error {
	data, err := m.encode(g.cluster)
	if err != nil {
		return fmt.Errorf("gossip: self: %w", err)
	}
	if decoded, err := decode(g.cluster, m.peer.Instance, data); err == nil && len(decoded.peer.Pods) < len(m.peer.Pods) {
		g.log.Warn("gossip: pod networks do not fit in the metadata; overlay nodes cannot reach the omitted ones",
			"carried", len(decoded.peer.Pods), "of", len(m.peer.Pods))
	}
	g.self, g.encoded = m, data
	return nil
}

// Leave announces that this node is leaving, so that peers need not detect a failure. It is final: the caller must stop Run next.
// An error means that the announcement may not have reached any peer; they then rely on failure detection.
func (g *Gossip) Leave(ctx context.Context) error {
	g.life.RLock()
	defer g.life.RUnlock()
	if g.closed {
		return errClosed
	}
	g.mu.Lock()
	m := g.self
	m.leaving = true
	err := g.setMeta(m)
	g.mu.Unlock()
	if err != nil {
		return err
	}
	g.announceMu.Lock() // a concurrent announcement would replace this one in memberlist's queue
	defer g.announceMu.Unlock()
	if g.left {
		return nil
	}
	// Announce the intent first: receivers cannot distinguish memberlist's leave message from a failure.
	if err := g.list.UpdateNode(timeoutOf(ctx)); err != nil {
		return fmt.Errorf("gossip: leave: %w", err)
	}
	select {
	case <-time.After(leavePause):
	case <-ctx.Done():
	}
	g.left = true
	if err := g.list.Leave(timeoutOf(ctx)); err != nil {
		return fmt.Errorf("gossip: leave: %w", err)
	}
	return nil
}

// leavePause is the head start that the intent to leave gets over memberlist's leave message. A peer that receives them in reverse order
// sees a failure.
const leavePause = time.Second

// timeoutOf returns the time until ctx's deadline, at most 5 s.
func timeoutOf(ctx context.Context) time.Duration {
	const longest = 5 * time.Second
	deadline, ok := ctx.Deadline()
	if !ok {
		return longest
	}
	return max(time.Millisecond, min(longest, time.Until(deadline)))
}

// announceLoop broadcasts the metadata from setMeta. It keeps announcing while peers know this instance at another address, because they
// accept the new address only once the old one is dead.
func (g *Gossip) announceLoop(ctx context.Context) {
	const (
		pause       = time.Second
		reclaimTime = time.Minute
	)
	var until time.Time
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.claim:
			until = time.Now().Add(reclaimTime)
		case <-g.announce:
		case <-again:
		}
		if err := g.update(timeoutOf(ctx)); err != nil {
			g.log.Debug("gossip: announcing", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		again = nil
		if time.Now().Before(until) {
			again = time.After(pause)
		}
	}
}

func (g *Gossip) update(timeout time.Duration) error {
	g.life.RLock()
	defer g.life.RUnlock()
	g.announceMu.Lock()
	defer g.announceMu.Unlock()
	if g.closed || g.left {
		return nil
	}
	return g.list.UpdateNode(timeout)
}

// delegate implements memberlist.Delegate.
type delegate struct{ *Gossip }

// NodeMeta implements memberlist.Delegate.
func (d delegate) NodeMeta(int) []byte {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.encoded
}
