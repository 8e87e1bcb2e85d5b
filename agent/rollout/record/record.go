// Package record has the roll-out record in the store, and the reports, requests and answers that nodes and masters exchange.
// Every other package of the roll-out imports it. Its JSON names are stored, and are shared with the last release.
package record

import (
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/versions"
)

// Record is the state of a cluster's roll-outs. Outside Publications it names a publication by its short ID.
type Record struct {
	Version int `json:"version"`
	// Revision changes when nodes have a reason to read the record again. Masters announce it by gossip.
	Revision uint32 `json:"revision"`
	// Publications are those that the servers have seen, oldest first. The last one is the candidate.
	Publications []Listed `json:"publications"`
	// Cleared is set once the servers run the candidate, so that other nodes may follow.
	Cleared bool `json:"cleared,omitempty"`
	// Restarts are the workers that wait for a restart with another cause than a publication.
	Restarts PendingRestarts `json:"restarts,omitzero"`
	// Heard is the last candidate that a master has seen while the API worked.
	Heard string `json:"heard,omitempty"`
	// Attended is set if every master has reported in this record. Otherwise a worker that reaches no API server
	// takes its turn by itself, and a worker of 0.2.0 does so whenever it gets no answer.
	Attended bool                  `json:"attended,omitempty"`
	Paused   time.Time             `json:"paused,omitzero"`
	Roles    map[string]Role       `json:"roles"`
	Servers  map[string]NodeReport `json:"servers"` // by instance
	// Kinds are keyed by Kind.String.
	Kinds map[string]KindEntry `json:"kinds,omitempty"`

	// Running is what the servers ran when the record was read. It has its own key in the store.
	Running versions.Record `json:"-"`
}

// Listed is a publication with its refusals, of which each role has at most one.
type Listed struct {
	assets.Publication
	Refusals []Refusal `json:"refusals,omitempty"`
	// Held is set if a pause holds the publication, or held it when it was last the candidate. The next publication may be its
	// correction.
	Held bool `json:"held,omitempty"`
	// WasStable is set once the publication has been stable for every kind that had nodes.
	WasStable bool `json:"wasStable,omitempty"`
}

// Refusal says that a node went back from a publication.
type Refusal struct {
	Role string `json:"role,omitempty"`
	Why  string `json:"why"`           // names the node
	All  bool   `json:"all,omitempty"` // the refusal binds all roles, as a server's refusal does
}

// Candidate returns the newest publication that the servers have seen, or the zero value.
func (r Record) Candidate() assets.Publication {
	if len(r.Publications) == 0 {
		return assets.Publication{}
	}
	return r.Publications[len(r.Publications)-1].Publication
}

// Find returns the publication with a short ID, or the zero value.
func (r Record) Find(id string) Listed {
	if at := r.Position(id); at >= 0 {
		return r.Publications[at]
	}
	return Listed{}
}

// Position returns a publication's place in the list, or -1.
func (r Record) Position(id string) int {
	return slices.IndexFunc(r.Publications, func(p Listed) bool { return p.Short() == id })
}

// Refusals returns the refusals of a publication. If the record has none, the copy among the running versions counts, and
// binds all roles.
func (r Record) Refusals(id string) []Refusal {
	own := r.Find(id).Refusals
	if why := r.Running.Refused[id]; why != "" && len(own) == 0 {
		return []Refusal{{Why: why, All: true}}
	}
	return own
}

// WhyRefused returns why a role must not take a publication, or "".
func (r Record) WhyRefused(id, role string) string {
	for _, refusal := range r.Refusals(id) {
		if refusal.All || refusal.Role == role {
			return refusal.Why
		}
	}
	return ""
}

// RefusedBy reports whether a node of this very role has refused a publication.
func (r Record) RefusedBy(id, role string) bool {
	return slices.ContainsFunc(r.Find(id).Refusals, func(r Refusal) bool { return r.Role == role })
}

// Later reports whether a is listed after b. A listed publication is later than any unlisted publication.
func (r Record) Later(a, b string) bool { return r.Position(a) > r.Position(b) }

// Short returns the short form of a publication's ID.
func Short(id string) string { return assets.Publication{ID: id}.Short() }

// APIWorkedAfter reports whether the API has worked after since, and for long enough that a node could have joined.
func (r Record) APIWorkedAfter(since time.Time) bool {
	for _, s := range r.Servers {
		leads := !s.Leads.IsZero() && time.Since(s.Leads) > RenewAfter
		if leads && s.Seen.After(since) {
			return true
		}
	}
	return false
}
