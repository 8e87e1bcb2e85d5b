package history

import (
	"iter"
	"sort"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"rekindle/agent/etcd/delta"
)

// Kind says what a write did to a key.
type Kind uint8

// The kinds. Indexes store these numbers.
const (
	Changed Kind = iota
	Created
	Deleted
)

func (k Kind) String() string { return [...]string{"changed", "created", "deleted"}[k] }

// Point is a revision, and the time at which it was stored.
type Point struct {
	Revision int64     `json:"revision"`
	Stored   time.Time `json:"stored"`
}

// Change is one write to one key.
type Change struct {
	Point
	Key  string
	Kind Kind
}

// index lists the writes of a segment: their revisions, keys and kinds. The values and leases are in the blocks.
type index struct {
	base   int64
	blocks []block
	marks  []Point // the last revision and the time of each settled delta, and of the last delta
	keys   []string
	events []event

	// Only add uses these fields.
	places map[string]int // each key's position in keys
	behind bool           // the last delta is not settled, so the next delta's mark replaces its mark
}

// block locates a range of revisions in a segment. The offset counts from the end of the index.
type block struct{ base, last, offset, length int64 }

// event is one write. It packs the key's position in index.keys, a Kind, and whether the write is the first of its revision.
type event uint32

func (e event) key() int     { return int(e >> 3) }
func (e event) kind() Kind   { return Kind(e >> 1 & 3) }
func (e event) begins() bool { return e&1 == 1 }

// add appends a delta to the index. The delta must follow the last delta that was added.
func (x *index) add(d *delta.Delta) {
	if x.places == nil {
		x.places = map[string]int{}
	}

	at := d.Base
	for _, change := range d.Changes {
		place, known := x.places[string(change.Kv.Key)]
		if !known {
			place, x.keys = len(x.keys), append(x.keys, string(change.Kv.Key))
			x.places[x.keys[place]] = place
		}
		x.events = append(x.events, event(place)<<3|event(kindOf(change))<<1|event(change.Kv.ModRevision-at))
		at = change.Kv.ModRevision
	}

	if x.behind {
		x.marks = x.marks[:len(x.marks)-1]
	}
	x.behind = !d.Settled
	x.marks = append(x.marks, Point{Revision: d.Last, Stored: d.Taken.Add(time.Millisecond - 1).Truncate(time.Millisecond)})
}

func kindOf(e *mvccpb.Event) Kind {
	switch {
	case e.Type == mvccpb.Event_DELETE:
		return Deleted
	case e.Kv.Version == 1:
		return Created
	}
	return Changed
}

// point returns a revision with the time at which it was stored. The revision must be in the index.
func (x *index) point(revision int64) Point {
	i := sort.Search(len(x.marks), func(i int) bool { return x.marks[i].Revision >= revision })
	return Point{Revision: revision, Stored: x.marks[i].Stored}
}

// changes returns the writes that a query selects.
func (x *index) changes(q Query) iter.Seq2[int, Change] {
	wanted := make([]bool, len(x.keys))
	for i, key := range x.keys {
		wanted[i] = q.Match(key)
	}

	var found []Change
	at := x.base
	for _, e := range x.events {
		if e.begins() {
			at++
		}
		if wanted[e.key()] && at > q.After && at <= q.Until {
			found = append(found, Change{Point: x.point(at), Key: x.keys[e.key()], Kind: e.kind()})
		}
	}
	return inOrder(found, q.Backward)
}

// between returns the part of a delta with the revisions above after, up to and including until. The part keeps all of the delta's leases,
// which are valid for each revision.
func between(d *delta.Delta, after, until int64) *delta.Delta {
	beyond := func(revision int64) int {
		return sort.Search(len(d.Changes), func(i int) bool { return d.Changes[i].Kv.ModRevision > revision })
	}

	part := *d
	part.Base, part.Last = max(after, d.Base), min(until, d.Last)
	part.Changes = d.Changes[beyond(after):beyond(until)]
	part.Events = len(part.Changes)
	return &part
}
