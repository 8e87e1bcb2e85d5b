package admin

import (
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
)

// WasStable reports whether a publication has been stable for all nodes. It may have been refused since.
//
// Records from before 0.1.0 do not say that. Before the first publication that is marked, one counts if a role has booted it or
// the masters were healthy with it, unless a role has not come so far.
func (s State) WasStable(p assets.Publication) bool {
	at, reached := s.position(p.ID), s.reached()
	marked := func(l record.Listed) bool { return l.WasStable }
	switch {
	case at == reached, marked(s.Record.Find(p.Short())):
		return true
	case at > reached, s.isRefused(p), slices.ContainsFunc(s.Record.Publications[:at+1], marked):
		return false
	}

	for _, role := range s.Record.Roles {
		if at >= 0 && role.Booted == p.Short() {
			return true
		}
	}
	return slices.Contains(s.Record.Running.Healthy, p.ID)
}

// reached returns the place of the oldest stable publication of the roles that have nodes, or the list's length if there is none.
func (s State) reached() int {
	oldest := len(s.Record.Publications)
	for _, role := range s.Record.Roles {
		if at := s.position(role.Stable); at >= 0 && role.State != record.Empty {
			oldest = min(oldest, at)
		}
	}
	return oldest
}

func (s State) isRefused(p assets.Publication) bool { return len(s.Record.Refusals(p.Short())) > 0 }

// proved returns the IDs of the publications that were stable and are not refused, newest first.
func (s State) proved() []string {
	ids := slices.DeleteFunc(slices.Clone(s.Record.Running.Healthy), func(id string) bool { return s.position(id) >= 0 })
	for _, p := range s.Record.Publications {
		ids = append(ids, p.ID)
	}

	slices.Reverse(ids)
	return slices.DeleteFunc(ids, func(id string) bool {
		p := assets.Publication{ID: id}
		return !s.WasStable(p) || s.isRefused(p)
	})
}
