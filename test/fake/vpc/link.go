package vpc

import (
	"math/rand/v2"
	"net/netip"
	"time"
)

// Link describes the path from one instance to another. The zero Link has no loss and no delay.
type Link struct {
	Loss   float64       // fraction of frames dropped, 0 to 1
	Delay  time.Duration // added to each frame
	Jitter time.Duration // uniform variation around Delay; may reorder frames
	Cut    bool          // silently drop all frames
}

// pair is a source and a destination. A zero address is a wildcard.
type pair struct{ from, to netip.Addr }

// Shape sets the link from one address to another, in that direction only. The zero netip.Addr is a wildcard, and the most specific match
// wins.
func (v *VPC) Shape(from, to netip.Addr, l Link) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.links[pair{from, to}] = l
}

// Between shapes both directions between two sets of instances.
func (v *VPC) Between(some, others []netip.Addr, l Link) {
	for _, a := range some {
		for _, b := range others {
			v.Shape(a, b, l)
			v.Shape(b, a, l)
		}
	}
}

// Mend undoes all calls to Shape and Between.
func (v *VPC) Mend() {
	v.mu.Lock()
	defer v.mu.Unlock()
	clear(v.links)
}

// link returns the link from one address to another. The caller holds mu.
func (v *VPC) link(from, to netip.Addr) Link {
	if len(v.links) == 0 {
		return Link{}
	}
	var any netip.Addr
	for _, p := range []pair{{from, to}, {from, any}, {any, to}, {any, any}} {
		if l, ok := v.links[p]; ok {
			return l
		}
	}
	return Link{}
}

// passes reports whether a frame gets through, and returns its delay.
func (l Link) passes() (bool, time.Duration) {
	if l.Cut || l.Loss > 0 && rand.Float64() < l.Loss {
		return false, 0
	}
	delay := l.Delay
	if l.Jitter > 0 {
		delay += rand.N(2*l.Jitter) - l.Jitter
	}
	return true, max(delay, 0)
}
