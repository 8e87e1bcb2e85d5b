// Package delta records the writes between two snapshots: watch events, contiguous by revision, and the live leases. A delta is replayed
// offline into a restored database file, at its original revisions. No server runs during the replay, so no lease expires.
//
// Gaps are detectable because every etcd write raises the revision by exactly one and produces at least one event. No-op transactions,
// compactions, alarms, user changes and revoking a lease without keys do not raise it (server/v3/storage/mvcc, storeTxnWrite.End). So
// every revision in (Base, Last] must have an event.
//
// Deltas do not include etcd's users, roles, alarms or members. These keep their state from the snapshot.
package delta

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"rekindle/agent/etcd/backup"
)

// FormatVersion is the format that this agent writes. It rejects newer ones.
const FormatVersion = 1

// Errors that callers branch on.
var (
	// ErrGap means that revisions are missing or belong to a different history. Take a full backup, or restore only up to the gap.
	ErrGap = errors.New("the deltas are not contiguous")
	// ErrBehind means that uploads cannot keep up with etcd's write rate. Take a full backup.
	ErrBehind = errors.New("the deltas fell behind")
	// ErrFenced is returned by Stream.Fence when the lineage has moved on without this member, which must stop storing deltas.
	ErrFenced = errors.New("the lineage has moved on without this member")
	// ErrDamaged means that an object is corrupt or not a delta. Restore only the revisions before it.
	ErrDamaged = errors.New("the delta is damaged")
)

// Delta is everything that was written after revision Base, up to and including Last.
type Delta struct {
	Header
	Changes []*mvccpb.Event // ordered by revision, then by position in the transaction; without PrevKv
	Leases  []Lease         // the leases alive at Last, sorted by ID; see Settled
}

// Header identifies a delta's lineage and revision range.
type Header struct {
	Version    int       `json:"version"` // of the format; Write sets it
	Cluster    string    `json:"cluster"`
	UID        string    `json:"uid"`
	Generation int       `json:"generation"`
	Base       int64     `json:"base"` // the revision that it follows
	Last       int64     `json:"last"` // equal to Base: nothing was written
	Events     int       `json:"events"`
	Taken      time.Time `json:"taken"` // UTC
	// Settled is true if Leases includes every lease that was alive at Last. Otherwise the watch was still catching up, the list may be
	// incomplete, and Replay removes no leases. Even a settled delta may list a lease that has just ended; any keys still attached to it
	// expire with it.
	Settled bool `json:"settled"`
}

// Lease is an etcd lease with its granted and remaining TTL, in seconds.
type Lease struct {
	ID        int64 `json:"id"`
	TTL       int64 `json:"ttl"`
	Remaining int64 `json:"remaining"`
}

// Limits on one delta. Read enforces them whatever sizes the input claims.
const (
	// MaxSize bounds the changes of one delta in memory, in bytes as size counts them.
	MaxSize = 256 << 20
	// MaxLeases bounds the leases of one delta.
	MaxLeases = 1 << 20
)

// overhead is the memory that an event uses besides its key and value, in bytes.
const overhead = 200

// size returns the memory that an event uses, in bytes.
func size(e *mvccpb.Event) int {
	return overhead + len(e.Kv.Key) + len(e.Kv.Value) + len(e.Kv.ProtoReflect().GetUnknown())
}

// Check validates a delta: every revision in (Base, Last] has events, in order, and each event is one that etcd could have produced.
func (d *Delta) Check() error {
	if d.Base < 1 || d.Last < d.Base {
		return fmt.Errorf("revisions %d to %d: %w", d.Base, d.Last, ErrDamaged)
	}
	if d.Events != len(d.Changes) {
		return fmt.Errorf("%d events where the header says %d: %w", len(d.Changes), d.Events, ErrDamaged)
	}
	at, bytes := d.Base, 0
	for i := range d.Changes {
		e := d.Changes[i]
		if err := checkEvent(e); err != nil {
			return fmt.Errorf("event %d: %w", i, err)
		}
		if rev := e.Kv.ModRevision; rev != at && rev != at+1 || rev == d.Base {
			return fmt.Errorf("event %d has revision %d after revision %d: %w", i, rev, at, ErrDamaged)
		}
		at = e.Kv.ModRevision
		bytes += size(e)
	}
	if at != d.Last {
		return fmt.Errorf("the events end at revision %d, not at %d: %w", at, d.Last, ErrDamaged)
	}
	if bytes > MaxSize {
		return fmt.Errorf("the events take %d bytes, more than %d: %w", bytes, MaxSize, ErrDamaged)
	}
	return checkLeases(d.Leases)
}

// CheckOrigin returns ErrDamaged unless the delta's header matches its object name and the backup that it is stored with.
func (d *Delta) CheckOrigin(m backup.Manifest, entry backup.DeltaEntry) error {
	if d.Cluster != m.Cluster || d.UID != m.UID || d.Generation != m.Generation || d.Base != entry.Base || d.Last != entry.Last {
		return fmt.Errorf("%w: it belongs to etcd %s, lineage %s, generation %d, revisions %d to %d", ErrDamaged, d.Cluster, d.UID, d.Generation, d.Base, d.Last)
	}
	return nil
}

func checkEvent(e *mvccpb.Event) error {
	kv := e.Kv
	if kv == nil || len(kv.Key) == 0 || e.PrevKv != nil {
		return fmt.Errorf("missing key, or unexpected previous value: %w", ErrDamaged)
	}
	switch e.Type {
	case mvccpb.Event_PUT:
		if kv.CreateRevision < 1 || kv.CreateRevision > kv.ModRevision || kv.Version < 1 {
			return fmt.Errorf("key %q: version %d, created at %d, changed at %d: %w",
				kv.Key, kv.Version, kv.CreateRevision, kv.ModRevision, ErrDamaged)
		}
	case mvccpb.Event_DELETE:
		if kv.CreateRevision != 0 || kv.Version != 0 || kv.Lease != 0 || len(kv.Value) != 0 {
			return fmt.Errorf("key %q: a deletion must have only a key: %w", kv.Key, ErrDamaged)
		}
	default:
		return fmt.Errorf("key %q: kind %d: %w", kv.Key, e.Type, ErrDamaged)
	}
	return nil
}

func checkLeases(all []Lease) error {
	if len(all) > MaxLeases {
		return fmt.Errorf("%d leases, more than %d: %w", len(all), MaxLeases, ErrDamaged)
	}
	for i, l := range all {
		if l.ID == 0 || l.TTL < 1 || l.Remaining < 0 || l.Remaining > l.TTL {
			return fmt.Errorf("lease %x: %d of %d seconds: %w", l.ID, l.Remaining, l.TTL, ErrDamaged)
		}
		if i > 0 && all[i-1].ID >= l.ID {
			return fmt.Errorf("lease %x is out of order: %w", l.ID, ErrDamaged)
		}
	}
	return nil
}
