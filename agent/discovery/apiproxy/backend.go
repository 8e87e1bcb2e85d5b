package apiproxy

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/node/peer"
)

// State is a backend's state according to this node's health checks.
type State string

// The states. A backend leaves Up only after two failures in a row.
const (
	Unknown State = "unknown" // not checked yet
	Up      State = "up"
	Unready State = "unready" // accepts connections, but responds too slowly or reports not ready
	Down    State = "down"    // does not accept connections
)

// key identifies a backend. A master that was rebuilt at the same address is a different backend.
type key struct {
	instance string
	address  netip.AddrPort
}

// backend is the proxy's state for one API server. The proxy's lock guards all fields except the channel, Instance and Address, which never change.
type backend struct {
	Backend
	gone    bool // no longer listed by discovery; kept until its last connection closes
	state   State
	since   time.Time // when it entered that state
	checked time.Time // when a check last confirmed that state
	suspect bool      // a dial failed since the last check
	stops   time.Time // when it last said that it is shutting down; zero once it is up
	relays  map[*relay]struct{}
	dialing int
	total   int // cumulative connection count

	checkNow   chan struct{}      // requests an immediate check
	stopChecks context.CancelFunc // stops the checks
	stopDrain  context.CancelFunc // stops the drain; nil if not draining
}

// requestCheck triggers a health check soon.
func (b *backend) requestCheck() {
	select {
	case b.checkNow <- struct{}{}:
	default: // already requested
	}
}

// shouldDrain reports whether the backend's connections should move to other backends.
func (b *backend) shouldDrain() bool {
	return b.gone || b.Health == peer.Leaving || b.state == Unready
}

// rank orders backends for new connections. Lower ranks are tried first.
func (b *backend) rank() int {
	switch {
	case b.state == Down:
		return 4
	case b.shouldDrain():
		return 3
	case b.suspect:
		return 2
	case b.state == Unknown && b.Health != peer.Healthy:
		return 1
	default:
		return 0
	}
}

// SetBackends sets the list of API servers. An empty list is ignored, because the last known servers are a better guess than none.
// A backend that is no longer listed gets no new connections. Its existing connections are drained if it responds, and reset otherwise.
func (p *Proxy) SetBackends(all []Backend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	listed := map[key]bool{}
	for _, given := range all {
		if p.isOwn(given) {
			continue
		}
		k := key{given.Instance, given.Address}
		listed[k] = true
		b := p.backends[k]
		if b == nil {
			b = &backend{Backend: given, state: Unknown, relays: map[*relay]struct{}{}, checkNow: make(chan struct{}, 1)}
			p.backends[k] = b
			p.watch(b)
		}
		b.Health, b.gone = given.Health, false
	}
	if len(listed) == 0 {
		return
	}
	for k, b := range p.backends {
		if !listed[k] && !b.gone {
			b.gone = true
			b.requestCheck()
		}
		p.forget(b)
	}
	p.failOver()
}

// isOwn reports whether a connection to the backend would loop back to the proxy, and logs an error if so.
func (p *Proxy) isOwn(b Backend) bool {
	to := b.Address.Addr().Unmap()
	is := slices.ContainsFunc(p.own, func(own netip.AddrPort) bool {
		at := own.Addr().Unmap()
		return own.Port() == b.Address.Port() && (at == to || to.IsUnspecified() || at.IsUnspecified() && local(to))
	})
	if is {
		p.log.Error("ignoring an API server whose address is the proxy's own", "instance", b.Instance, "address", b.Address)
	}
	return is
}

// local reports whether the address belongs to this machine.
func local(address netip.Addr) bool {
	if address.IsLoopback() {
		return true
	}
	all, err := net.InterfaceAddrs()
	return err == nil && slices.ContainsFunc(all, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(address.AsSlice())
	})
}

// watch starts a backend's health checks if the proxy is running.
func (p *Proxy) watch(b *backend) {
	if p.ctx == nil || p.ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithCancel(p.ctx)
	b.stopChecks = cancel
	c := &healthCheck{address: b.Address.String(), o: &p.o, checkNow: b.checkNow}
	p.work.Go(func() { c.run(ctx, func(s State, err error) { p.checked(b, s, err) }) })
}

// checked records the result of a health check.
func (p *Proxy) checked(b *backend, state State, why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b.suspect, b.checked = false, time.Now()
	switch {
	case errors.Is(why, errStopping):
		b.stops = time.Now()
	case state == Up:
		b.stops = time.Time{}
	}
	if b.state != state {
		p.log.Info("API server", "instance", b.Instance, "address", b.Address, "state", state, "was", b.state, "error", why)
		b.state, b.since = state, b.checked
		if state == Down && len(b.relays) > 0 {
			for _, other := range p.backends {
				other.requestCheck() // for failsAlone
			}
		}
	}
	p.failOver()
}

// failsAlone reports whether a backend is down while this node reaches another. When the node or its network stalls, all backends fail
// and recover within moments of each other, and their connections survive.
func (p *Proxy) failsAlone(b *backend) bool {
	for _, other := range p.backends {
		upBefore, upAfter := b.checked.Sub(other.since) > p.o.Timeout, other.checked.After(b.since)
		if other.state == Up && upBefore && upAfter {
			return b.state == Down
		}
	}
	return false
}

// stopsWithin is how long the proxy leaves the connections of an API server alone that shuts down. The server moves its clients between
// their requests, which the proxy cannot see.
const stopsWithin = 20 * time.Second

// failOver moves connections off backends that are leaving or down, provided that another backend is up.
func (p *Proxy) failOver() {
	for _, b := range p.backends {
		elsewhere := false
		for _, other := range p.backends {
			elsewhere = elsewhere || other != b && other.state == Up && other.rank() == 0
		}
		elsewhere = elsewhere && time.Since(b.stops) > stopsWithin
		if elsewhere && p.failsAlone(b) {
			for c := range b.relays {
				// On a bad network a check may fail while a connection works.
				if time.Since(time.Unix(0, c.lastRead.Load())) > p.o.Timeout && c.reset() {
					p.metrics.failed(failDown)
				}
			}
		}
		switch drain := elsewhere && b.shouldDrain() && len(b.relays) > 0; {
		case drain && b.stopDrain == nil && p.ctx != nil:
			p.drain(b)
		case !drain && b.stopDrain != nil:
			b.stopDrain()
			b.stopDrain = nil
		}
	}
}

// forget drops a backend that is gone and has no connection left.
func (p *Proxy) forget(b *backend) {
	if !b.gone || len(b.relays)+b.dialing > 0 {
		return
	}
	if b.stopChecks != nil {
		b.stopChecks()
	}
	if b.stopDrain != nil {
		b.stopDrain()
	}
	if k := (key{b.Instance, b.Address}); p.backends[k] == b {
		delete(p.backends, k)
	}
}

// order returns the backends in dial order: by rank, and randomly within a rank. If the first two have the same rank, the one with fewer
// connections goes first.
func (p *Proxy) order() []*backend {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := slices.DeleteFunc(slices.Collect(maps.Values(p.backends)), func(b *backend) bool { return b.gone })
	rand.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
	slices.SortStableFunc(all, func(a, b *backend) int { return a.rank() - b.rank() })
	busy := func(b *backend) int { return len(b.relays) + b.dialing }
	if len(all) > 1 && all[0].rank() == all[1].rank() && busy(all[1]) < busy(all[0]) {
		all[0], all[1] = all[1], all[0]
	}
	return all
}
