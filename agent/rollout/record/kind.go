package record

import (
	"cmp"
	"slices"
	"time"
)

// Kind is a group of nodes that get the same plan from a publication. A proof holds for one kind.
type Kind struct {
	Role string `json:"role"`           // the nodes' role; empty for a pool that only `cluster.yaml` knows
	Pool string `json:"pool,omitempty"` // their pool
	Arch string `json:"arch,omitempty"` // `amd64` or `arm64`, if known; a node of an earlier release may not say
}

// String returns the kind's key in the record.
func (k Kind) String() string { return k.Role + "/" + k.Pool + "/" + k.Arch }

// KindEntry is the record's entry for one kind of node.
type KindEntry struct {
	Kind
	Stable  string    `json:"stable,omitempty"` // the publication that a new node boots
	Booted  string    `json:"booted,omitempty"` // the last stable publication that a machine has also booted
	Proved  string    `json:"proved,omitempty"` // the last candidate that a node has proved in a turn
	Exposed time.Time `json:"exposed,omitzero"` // when a node last got a turn for a candidate without proof
	// Former are the stable publications before the last changes of the kind's plan, oldest first.
	Former []Former `json:"former,omitempty"`
	Progress
}

// Former is a publication that was stable for a kind.
type Former struct {
	Publication string    `json:"of"`
	Until       time.Time `json:"until"` // nodes that boot before this time have it as their way back
}

// Fallbacks returns the publications that have been stable for the kind, and that the record still knows, the latest first.
func (s KindEntry) Fallbacks(r Record) []string {
	all := []string{s.Booted}
	for _, former := range s.Former {
		all = append(all, former.Publication)
	}
	all = slices.DeleteFunc(all, func(id string) bool { return r.Position(id) < 0 })
	slices.SortFunc(all, func(a, b string) int { return r.Position(b) - r.Position(a) })
	return all
}

// StableOf returns the short ID of a kind's stable publication, or else of its role's.
func (r Record) StableOf(k Kind) string {
	return cmp.Or(r.Kinds[k.String()].Stable, r.Roles[k.Role].Stable)
}
