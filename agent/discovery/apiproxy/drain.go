package apiproxy

import (
	"context"
	"math/rand/v2"
	"time"

	"rekindle/internal/sleep"
)

// drainTick is how often a drain checks the connections. A connection without traffic for this long counts as idle.
const drainTick = 100 * time.Millisecond

// drainState is a connection that is being drained.
type drainState struct {
	due, deadline time.Time
	moved         int64 // byte count at the last tick
}

// drain starts closing a backend's connections one by one. Each becomes due at a random time, so that clients do not all reconnect at
// once. A due connection is closed as soon as it is idle, or at its deadline. None is due in the first half of the time: a server that is
// slow for a moment has connections that only look idle, and one that leaves may yet shut down gracefully.
func (p *Proxy) drain(b *backend) {
	ctx, cancel := context.WithCancel(p.ctx)
	b.stopDrain = cancel
	p.work.Go(func() {
		defer cancel()
		states := map[*relay]*drainState{}
		for sleep.For(ctx, min(drainTick, p.o.DrainTime/10)) == nil {
			p.drainSome(ctx, b, states)
		}
	})
}

// drainSome closes the connections that are due.
func (p *Proxy) drainSome(ctx context.Context, b *backend, states map[*relay]*drainState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() != nil {
		return // cancelled while waiting for the lock
	}
	now := time.Now()
	for c := range b.relays {
		s := states[c]
		if s == nil {
			due := now.Add(p.o.DrainTime/2 + rand.N(p.o.DrainTime*2/5))
			states[c] = &drainState{due: due, deadline: now.Add(p.o.DrainTime), moved: c.moved.Load()}
			continue
		}
		moved := c.moved.Load()
		if now.After(s.deadline) || now.After(s.due) && moved == s.moved {
			if c.close() {
				p.metrics.drained.Inc()
			}
		}
		s.moved = moved
	}
	for c := range states {
		if _, open := b.relays[c]; !open {
			delete(states, c)
		}
	}
}
