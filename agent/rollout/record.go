package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

const recordVersion = 1

// Record is the state of a cluster's roll-outs. Outside Publications it names a publication by its short ID.
type Record struct {
	Version int `json:"version"`
	// Revision changes when nodes have a reason to read the record again. Masters announce it by gossip.
	Revision uint32 `json:"revision"`
	// Publications are those that the servers have seen, oldest first. The last one is every role's candidate.
	Publications []Listed `json:"publications"`
	// Cleared is set once the servers run the candidate, so that other nodes may follow.
	Cleared bool `json:"cleared,omitempty"`
	// Restarts are the workers that wait for a restart with another cause than a publication.
	Restarts Pending `json:"restarts,omitzero"`
	// Heard is the last candidate that a master has seen while the API worked.
	Heard string `json:"heard,omitempty"`
	// Attended is set if every master has reported in this record. Workers of 0.2.0 take turns by themselves unless it is set.
	Attended bool              `json:"attended,omitempty"`
	Paused   time.Time         `json:"paused,omitzero"`
	Roles    map[string]Role   `json:"roles"`
	Servers  map[string]Report `json:"servers"` // by instance
	// Kinds are keyed by Kind.String.
	Kinds map[string]Standing `json:"kinds,omitempty"`

	running versions.Record // what the servers ran when the record was read
}

// Listed is a publication with its refusals, of which each role has at most one.
type Listed struct {
	assets.Publication
	Refusals []Refusal `json:"refusals,omitempty"`
	// Held is set if a pause holds it, or held it when it was last the candidate. The next publication may be its correction.
	Held bool `json:"held,omitempty"`
	// WasStable is set once it has been stable for every kind that had nodes.
	WasStable bool `json:"wasStable,omitempty"`
}

// Refusal says that a node went back from a publication.
type Refusal struct {
	Role string `json:"role,omitempty"`
	Why  string `json:"why"`           // names the node
	All  bool   `json:"all,omitempty"` // it binds all roles, as a server's does
}

// Role has the turns of one role's nodes, and sums up its kinds for the add-ons.
type Role struct {
	Server bool   `json:"server,omitempty"`
	Stable string `json:"stable,omitempty"` // the last publication that was stable for all its kinds; it never moves back
	Booted string `json:"booted,omitempty"` // the last stable one with which a machine has also booted

	Turns     map[string]Turn `json:"turns,omitempty"`     // by node
	Tried     []string        `json:"tried,omitempty"`     // nodes that took the candidate in a turn, and were healthy
	Lost      int             `json:"lost,omitempty"`      // nodes that vanished during such a turn
	Restarted int             `json:"restarted,omitempty"` // nodes that ended a turn for another cause, in the current series

	// Storage is running.StorageOf the stable publication, in a role with an API server.
	Storage string `json:"storage,omitempty"`

	Inconclusive []string             `json:"inconclusive,omitempty"` // nodes that took the candidate in a turn, and were as sick as before
	Troubled     map[string]time.Time `json:"troubled,omitempty"`     // since when a node has not recovered from its turn
	Deferred     map[string]time.Time `json:"deferred,omitempty"`     // when a node gave its turn up, because its drain did not end

	Progress
}

// Turn is a node's permission to disturb what runs on it.
type Turn struct {
	Publication string    `json:"of,omitempty"` // the publication; "" for a restart with another cause
	Since       time.Time `json:"since"`
	// Silent is set while the node may have been on its way out when it got the turn: it was down, or another server has granted it.
	Silent bool `json:"silent,omitempty"`
	// First is set if no node of its kind had proved the publication.
	First bool `json:"first,omitempty"`
	// Yields is set while the turn is taken back from a node that cannot be drained.
	Yields bool `json:"yields,omitempty"`
}

// Read returns the record, or an empty one if there is none. With running.ErrDamaged it returns an empty one too; the servers replace it.
func Read(ctx context.Context, records store.Records) (Record, error) {
	data, _, err := records.Get(ctx, storekey.Rollout)
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return Record{}, err
	}
	return load(ctx, records, data)
}

// load parses the record and adds what the servers run.
func load(ctx context.Context, records store.Records, data []byte) (Record, error) {
	runs, err := versions.Read(ctx, records)
	if err != nil && !errors.Is(err, versions.ErrDamaged) {
		return Record{}, err
	}

	r := Record{running: runs}
	if data == nil {
		return r, nil
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return Record{running: runs}, fmt.Errorf("%s is %w: %w", storekey.Rollout, versions.ErrDamaged, err)
	}
	if r.Version > recordVersion {
		return Record{}, fmt.Errorf("%s has version %d: use a newer rekindle", storekey.Rollout, r.Version)
	}
	return r, nil
}

// change updates the record by compare-and-swap, and returns the result. edit may be called several times.
func change(ctx context.Context, records store.Records, edit func(Record) Record) (now Record, err error) {
	err = store.Change(ctx, records, storekey.Rollout, func(data []byte) ([]byte, error) {
		was, err := load(ctx, records, data)
		if err != nil && !errors.Is(err, versions.ErrDamaged) {
			return nil, err
		}

		now = edit(was)
		now.Version = recordVersion
		next, err := json.MarshalIndent(now, "", " ")
		if err != nil || slices.Equal(next, data) {
			return nil, err
		}
		return next, nil
	})
	return now, err
}

// SetPaused pauses or resumes roll-outs, and reports whether that changed anything.
func SetPaused(ctx context.Context, records store.Records, paused bool) (changed bool, err error) {
	_, err = change(ctx, records, func(r Record) Record {
		changed = r.Paused.IsZero() == paused
		if !changed {
			return r
		}
		r.Paused = time.Time{}
		r.Revision++
		if paused {
			r.Paused = time.Now().UTC().Truncate(time.Second)
		}
		return r
	})
	return changed, err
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
	if at := r.position(id); at >= 0 {
		return r.Publications[at]
	}
	return Listed{}
}

// position returns a publication's place in the list, or -1.
func (r Record) position(id string) int {
	return slices.IndexFunc(r.Publications, func(p Listed) bool { return p.Short() == id })
}

// Refusals returns the refusals of a publication. A store that is older than the roll-out record has them among the running versions,
// and those bind all roles.
func (r Record) Refusals(id string) []Refusal {
	own := r.Find(id).Refusals
	if why := r.running.Refused[id]; why != "" && len(own) == 0 {
		return []Refusal{{Why: why, All: true}}
	}
	return own
}

// refusal returns why a role must not take a publication, or "".
func (r Record) refusal(id, role string) string {
	for _, refusal := range r.Refusals(id) {
		if refusal.All || refusal.Role == role {
			return refusal.Why
		}
	}
	return ""
}

// refusedBy reports whether a node of this very role has refused a publication.
func (r Record) refusedBy(id, role string) bool {
	return slices.ContainsFunc(r.Find(id).Refusals, func(r Refusal) bool { return r.Role == role })
}

// later reports whether a is listed after b. Every listed publication is later than one that is not.
func (r Record) later(a, b string) bool { return r.position(a) > r.position(b) }

// short returns the short form of a publication's ID.
func short(id string) string { return assets.Publication{ID: id}.Short() }

// serves reports whether the API has worked after since, and for long enough that a node could have joined.
func (r Record) serves(since time.Time) bool {
	for _, s := range r.Servers {
		leads := !s.Leads.IsZero() && time.Since(s.Leads) > renewAfter
		if leads && s.Seen.After(since) {
			return true
		}
	}
	return false
}
