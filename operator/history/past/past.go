// Package past answers questions about a cluster's objects at earlier times, from the store alone.
package past

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/history"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/operator/history/objects"
)

// Options say where a cluster's past is, and how to read it.
type Options struct {
	Store    store.Store
	Cluster  string         // the etcd cluster: main or events
	Backups  []backup.Entry // with their deltas
	Scratch  string         // a directory with room for etcd's database
	Keys     *objects.Keys
	Progress func(done, total int64) // of a snapshot's download; may be nil
	Quota    int64                   // etcd's, in bytes; 0: unknown
	Deltas   time.Duration           // etcd.backup.deltas; 0: the default
	// Inexact is called for each time whose revision is not known exactly.
	Inexact func(Inexact)
}

// Past reads one cluster's history. It is not safe for concurrent use, and must be closed.
type Past struct {
	Options
	History *history.History

	prefix   string
	restored *database // the last one
}

// Open lists the history.
func Open(ctx context.Context, o Options) (*Past, error) {
	h, err := history.Open(ctx, o.Store, o.Cluster, o.Backups)
	if err != nil {
		return nil, err
	}
	if h.End() == 0 {
		return nil, fmt.Errorf("the store has no backup of etcd %s: check its name, and see `rekindle etcd list`", o.Cluster)
	}

	prefix, err := versions.EtcdPrefix(ctx, o.Store)
	if err != nil && !errors.Is(err, versions.ErrDamaged) {
		return nil, err
	}
	return &Past{Options: o, History: h, prefix: strings.TrimSuffix(cmp.Or(prefix, "/registry"), "/") + "/"}, nil
}

// Revision returns the last revision that the store had at a moment, or 0. The moment may be in a gap, or inexact.
func (p *Past) Revision(ctx context.Context, m Moment) (int64, error) {
	if m.EndOf > 0 {
		return p.History.EndOf(m.EndOf)
	}
	if m.Time.IsZero() {
		return cmp.Or(m.Revision, p.History.End()), nil
	}

	revision, err := p.History.Before(ctx, m.Time)
	if err != nil || revision == 0 {
		return revision, err
	}
	inexact, err := p.Exactness(ctx, m)
	if inexact != nil && p.Inexact != nil {
		p.Inexact(*inexact)
	}
	return revision, err
}

// Point returns the revision that the cluster had at a moment. It fails unless the store has the whole state at that moment.
func (p *Past) Point(ctx context.Context, m Moment) (history.Point, error) {
	revision, err := p.Revision(ctx, m)
	if err == nil && !m.Time.IsZero() {
		err = p.History.Whole(ctx, revision, revision+1)
	}
	if err == nil {
		_, err = p.History.Bases(ctx, revision)
	}
	if err != nil {
		return history.Point{}, fmt.Errorf("%s: %w", m, err)
	}
	return p.History.Point(ctx, revision)
}

// Filter selects objects.
type Filter func(objects.Ref) bool

// Quiet returns a selector's filter. It leaves out Leases, Events and the like, unless the selector names their type.
func Quiet(selector objects.Ref) Filter {
	return func(r objects.Ref) bool { return selector.Selects(r) && (selector.Type != "" || !r.IsNoise()) }
}

// Changes calls each for the selected objects' writes among a query's revisions, until it returns false.
func (p *Past) Changes(ctx context.Context, q history.Query, wanted Filter, each func(objects.Ref, history.Change) bool) error {
	q.Match = func(key string) bool {
		ref, ok := objects.ParseKey(p.prefix, key)
		return ok && wanted(ref)
	}
	return p.History.Changes(ctx, q, func(c history.Change) bool {
		ref, _ := objects.ParseKey(p.prefix, c.Key)
		return each(ref, c)
	})
}
