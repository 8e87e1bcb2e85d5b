// Package faults decides which requests to a fake service go wrong. Each fake has its own type of fault, which says which requests
// it concerns and what it does to them.
package faults

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
)

// Odds say which of the requests that a fault concerns it hits. The zero Odds hit all.
type Odds struct {
	Skip        int     // requests to let through first
	Count       int     // the most hits; 0: no limit
	Probability float64 // 0: always
}

// Fault is a fake's type of fault.
type Fault interface{ Odds() Odds }

// Set has the active faults of one fake. It may change while clients are connected.
type Set[F Fault] struct {
	mu     sync.Mutex
	rand   *rand.Rand
	active []*Active[F]
}

// New returns an empty Set. The same seed and stream give the same hits.
func New[F Fault](seed, stream uint64) *Set[F] {
	return &Set[F]{rand: rand.New(rand.NewPCG(seed, stream))}
}

// Add makes a fault active.
func (s *Set[F]) Add(fault F) *Active[F] {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := &Active[F]{fault: fault, set: s}
	s.active = append(s.active, a)
	return a
}

// Clear removes all faults.
func (s *Set[F]) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.active = nil
}

// Match returns the faults that hit a request, in the order in which they were added. concerns is asked about each fault, with those
// that have hit so far.
func (s *Set[F]) Match(concerns func(fault F, hit []F) bool) (hit []F) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, a := range s.active {
		odds := a.fault.Odds()
		if odds.Count > 0 && a.hits >= odds.Count || !concerns(a.fault, hit) {
			continue
		}
		a.seen++
		if a.seen <= odds.Skip || odds.Probability > 0 && s.rand.Float64() >= odds.Probability {
			continue
		}
		a.hits++
		hit = append(hit, a.fault)
	}
	return hit
}

// First returns the first fault that hits a request, or the zero F. Later faults do not see that request.
func (s *Set[F]) First(concerns func(F) bool) (first F) {
	if hit := s.Match(func(fault F, hit []F) bool { return hit == nil && concerns(fault) }); hit != nil {
		return hit[0]
	}
	return first
}

// Active is a fault in a Set.
type Active[F Fault] struct {
	fault      F
	set        *Set[F]
	seen, hits int
}

// Remove ends the fault.
func (a *Active[F]) Remove() {
	a.set.mu.Lock()
	defer a.set.mu.Unlock()
	a.set.active = slices.DeleteFunc(a.set.active, func(other *Active[F]) bool { return other == a })
}

// Hits returns the number of requests that the fault has hit.
func (a *Active[F]) Hits() int {
	a.set.mu.Lock()
	defer a.set.mu.Unlock()
	return a.hits
}

// MatchPath reports whether a path fits a pattern. A trailing * matches any suffix, and "" matches every path.
func MatchPath(pattern, path string) bool {
	if prefix, ok := strings.CutSuffix(pattern, "*"); ok {
		return strings.HasPrefix(path, prefix)
	}
	return pattern == "" || pattern == path
}
