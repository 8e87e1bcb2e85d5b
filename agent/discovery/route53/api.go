package route53

import (
	"context"
	"strings"
)

// API is the part of Route 53 that the Reconciler needs. Each call is one request without retries, because the Reconciler counts and
// paces requests. All names are in lower case with a trailing dot.
type API interface {
	// Zone returns the hosted zone with this ID.
	Zone(ctx context.Context, id string) (Zone, error)
	// ZonesNamed returns the private and public hosted zones with exactly this name.
	ZonesNamed(ctx context.Context, name string) ([]Zone, error)
	// Records returns a page of a zone's record sets in Route 53's order, and the start of the next page, or nil after the last.
	Records(ctx context.Context, zone string, from Cursor) ([]Record, *Cursor, error)
	// Change applies all changes or none.
	Change(ctx context.Context, zone string, changes []Change) error
}

// Zone is a hosted zone.
type Zone struct {
	ID      string // Z0123456789ABCDEFGHIJ
	Name    string
	Private bool
}

// below reports whether name is parent or a subdomain of it.
func below(name, parent string) bool { return name == parent || strings.HasSuffix(name, "."+parent) }

// Cursor is the start of a page of records.
type Cursor struct{ Name, Type, Identifier string }

// Record is a record set.
type Record struct {
	Name, Type string
	TTL        int64 // seconds
	Values     []string
	// Special is true for an alias or a record with a routing policy, which Values and TTL do not fully describe.
	Special bool
}

// Action is the type of a change. There is no UPSERT, because it would overwrite concurrent changes.
type Action string

// The actions.
const (
	Create Action = "CREATE" // refused when the record set exists
	Delete Action = "DELETE" // refused unless TTL and values match exactly
)

// Change is a part of a batch.
type Change struct {
	Action Action
	Record Record
}

// fqdn normalises a name for comparison.
func fqdn(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) + "." }
