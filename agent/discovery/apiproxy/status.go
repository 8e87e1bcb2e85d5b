package apiproxy

import (
	"cmp"
	"slices"
)

// Status is a snapshot of the proxy's state.
type Status struct {
	Open     int             // connections, including those still waiting for a backend
	Backends []BackendStatus // sorted by instance, with Gone backends last
}

// BackendStatus is a backend as this node sees it.
type BackendStatus struct {
	Backend
	State    State
	Gone     bool // no longer listed by discovery, but still has connections
	Draining bool
	Open     int // connections
	Total    int // connections, since it was first listed
}

// Status returns the proxy's current state.
func (p *Proxy) Status() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := Status{Open: len(p.slots)}
	if p.ctx != nil {
		s.Open = max(0, s.Open-len(p.own)) // each listener holds a slot for the connection that it waits for
	}
	for _, b := range p.backends {
		s.Backends = append(s.Backends, BackendStatus{Backend: b.Backend, State: b.state, Gone: b.gone,
			Draining: b.stopDrain != nil, Open: len(b.relays), Total: b.total})
	}
	slices.SortFunc(s.Backends, func(a, b BackendStatus) int {
		last := map[bool]int{true: 1}
		return cmp.Or(last[a.Gone]-last[b.Gone], cmp.Compare(a.Instance, b.Instance), a.Address.Compare(b.Address))
	})
	return s
}
