// Package admin implements the operator's `rekindle etcd` commands: it lists, saves and verifies backups, shows the members, and adopts or
// recovers a cluster. The agent does not use it; package etcd has the protocol that both follow.
package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/store"
)

// Operator carries out an operator's commands on one etcd cluster in a store, from a node or from anywhere else. It changes the record
// by compare-and-swap, as the masters do, and never changes etcd itself.
type Operator struct {
	Store   store.Store
	Cluster string // the etcd cluster: main or events
	Logger  *slog.Logger
}

// StoreState is a cluster's record and backups, as found in the store.
type StoreState struct {
	Record  *etcd.Lineage // nil: there is none
	Version store.Version
	// Unknown is the error from reading the record. If it is set, Record is nil although a record may exist.
	Unknown error
	Backups backup.Catalog
	Newest  *backup.Entry // the backup that a restore would use; nil: no backup is complete
}

// Inspect reads the record and lists the backups. It only returns an error if the listing fails, in which case the backups are unknown.
func (o *Operator) Inspect(ctx context.Context) (StoreState, error) {
	var p StoreState
	p.Record, p.Version, p.Unknown = etcd.ReadLineage(ctx, o.Store, o.Cluster)
	if errors.Is(p.Unknown, store.ErrAbsent) {
		p.Unknown = nil
	}
	var err error
	p.Backups, err = backup.ReadCatalog(ctx, o.Store, o.Cluster)
	if errors.Is(err, store.ErrDenied) || errors.Is(err, store.ErrNoStore) {
		return p, fmt.Errorf("%w: allow s3:ListBucket on the store, and check its name", err)
	}
	if err != nil {
		return p, err
	}
	p.Newest = backup.Newest(p.Backups.Entries, etcd.AnyGeneration)
	return p, nil
}

// Create writes the first record of a cluster, or returns store.ErrConflict if one exists.
func (o *Operator) Create(ctx context.Context, record *etcd.Lineage) error {
	return etcd.CreateLineage(ctx, o.Store, o.Logger, o.Cluster, record)
}

// Swap replaces the record if the stored version is still was, and returns store.ErrConflict otherwise.
func (o *Operator) Swap(ctx context.Context, record *etcd.Lineage, was store.Version) error {
	return etcd.SwapLineage(ctx, o.Store, o.Logger, o.Cluster, record, was)
}

// Newest selects the backup that a restore would use.
const Newest = "newest"

// Choose returns the backup with the given ID, as printed by `list`. The generation may be omitted if the rest is unambiguous. Newest or
// an empty ID selects the newest backup. An incomplete backup can only be chosen by its ID.
func (p StoreState) Choose(id string) (backup.Entry, error) {
	if id == "" || id == Newest {
		if p.Newest == nil {
			return backup.Entry{}, fmt.Errorf("no backup is complete (%d listed); see `rekindle etcd list`", len(p.Backups.Entries))
		}
		return *p.Newest, nil
	}
	var found []backup.Entry
	for _, e := range p.Backups.Entries {
		_, short, _ := strings.Cut(e.ID, "/")
		if e.ID == id || short == id {
			found = append(found, e)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return backup.Entry{}, fmt.Errorf("there is no backup %q; see `rekindle etcd list`", id)
	}
	return backup.Entry{}, fmt.Errorf("%q is in several generations: use the full ID, such as %s", id, found[0].ID)
}

// Reach is the last revision and point in time that a backup covers.
type Reach struct {
	Backup   string    `json:"backup"`
	Revision int64     `json:"revision"` // with its deltas
	Until    time.Time `json:"until"`    // by the clock of the node that wrote the backup, or its last delta
	Deltas   int       `json:"deltas"`   // the number of deltas up to Revision
}

// Reach returns the point up to which a backup contains all writes. The time comes from the last delta. A viewer may not read that, and gets
// the time at which it was stored. After any other error it is the time of the full backup, which may be too early but is never too late.
func (o *Operator) Reach(ctx context.Context, entry backup.Entry) Reach {
	r := Reach{Backup: entry.ID, Revision: entry.Revision, Until: entry.Taken}
	var last *backup.DeltaEntry
	for i, d := range entry.Deltas {
		if d.Base <= r.Revision && d.Last > r.Revision {
			r.Revision, last = d.Last, &entry.Deltas[i]
			r.Deltas++
		}
	}
	if last == nil {
		return r
	}

	d, err := o.delta(ctx, *last)
	switch {
	case err == nil && d.Taken.After(r.Until):
		r.Until = d.Taken
	case errors.Is(err, store.ErrDenied) && last.Modified.After(r.Until):
		r.Until = last.Modified
	}
	return r
}

// delta reads one delta.
func (o *Operator) delta(ctx context.Context, entry backup.DeltaEntry) (*delta.Delta, error) {
	body, err := o.Store.Open(ctx, entry.Key, 0, 0)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	d, err := delta.Read(io.LimitReader(body, entry.Stored))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", entry.Key, err)
	}
	return d, nil
}

// Age formats the time between then and now for use in a sentence.
func Age(now, then time.Time) string {
	d := now.Sub(then)
	switch {
	case d < -time.Minute:
		return (-d).Round(time.Second).String() + " in the future, by this clock"
	case d < 0:
		d = 0
	}
	switch days := int(d / (24 * time.Hour)); {
	case days >= 2:
		return fmt.Sprintf("%d days ago", days)
	case d >= 2*time.Hour:
		return fmt.Sprintf("%d hours ago", int(d/time.Hour))
	case d >= 2*time.Minute:
		return fmt.Sprintf("%d minutes ago", int(d/time.Minute))
	}
	return Count(int(d/time.Second), "second") + " ago"
}

// Title returns a one-line summary of the record.
func Title(l *etcd.Lineage) string {
	if l == nil {
		return "no lineage"
	}
	text := fmt.Sprintf("lineage %s, generation %d, %s, held by %s, %s", l.UID, l.Generation, l.State, l.Holder.Instance, Count(len(l.Members), "member"))
	if l.Backup != "" {
		text += ", restored from " + l.Backup
	}
	if l.MovedTo != "" {
		text += "; failed over to " + l.MovedTo
	}
	if l.Move != "" {
		text += "; " + l.Move
	}
	if c := l.Change; c != nil && l.MovedTo == "" {
		text += fmt.Sprintf("; under way: %s %s by %s", c.Kind, c.Member, c.Instance)
	}
	return text
}

// Count formats a number with a singular or plural noun.
func Count(n int, thing string) string {
	if n == 1 {
		return "1 " + thing
	}
	return fmt.Sprintf("%d %ss", n, thing)
}
