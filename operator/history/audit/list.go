// Package audit reads the audit log that masters have uploaded: it finds records, gaps, and who has deleted an object.
package audit

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Span is a time, with both ends.
type Span struct{ From, To time.Time }

func (s Span) overlaps(from, to time.Time) bool { return !from.After(s.To) && !to.Before(s.From) }

// Trail is the segments of a span.
type Trail struct {
	Span
	// Unchecked says why a segment that was replaced or deleted may not show. It is nil if the store has listed their versions.
	Unchecked error
	// KeepLines makes Search fill in the records' Line.
	KeepLines bool

	store    store.Store
	segments []auditlog.Segment    // by First, with those of the margin around the span
	altered  map[string]store.Fate // the segments that were replaced or deleted, by key
}

// margin is how far a listing looks beyond its span, to see what came before and after.
const margin = 10 * time.Minute

// List finds the segments of a span. It needs s3:ListBucket, and s3:ListBucketVersions to find those that were replaced or deleted.
func List(ctx context.Context, from store.Store, span Span) (*Trail, error) {
	t := &Trail{Span: span, store: from, altered: map[string]store.Fate{}}
	err := t.list(ctx, "", from.Fates)
	if err != nil || len(t.segments) == 0 { // some stores without versions list none
		t.segments, t.Unchecked = nil, err
		err = t.list(ctx, "", t.present)
	}
	slices.SortStableFunc(t.segments, func(a, b auditlog.Segment) int { return a.First.Compare(b.First) })
	return t, err
}

// Empty reports whether the span has no segment.
func (t *Trail) Empty() bool { return len(t.segments) == 0 }

// lister returns the objects and groups under a prefix, as store.Originals does.
type lister func(ctx context.Context, prefix string) ([]store.Fate, []string, error)

// present is the lister that knows no versions.
func (t *Trail) present(ctx context.Context, prefix string) (objects []store.Fate, groups []string, err error) {
	blobs, groups, err := t.store.Outline(ctx, prefix, '/')
	for _, blob := range blobs {
		objects, t.Unchecked = append(objects, store.Fate{Key: blob.Key}), cmp.Or(t.Unchecked, store.ErrUnversioned)
	}
	return objects, groups, err
}

// list descends through the years, months and days that exist, so a long span costs no more than the log has.
func (t *Trail) list(ctx context.Context, dir string, under lister) error {
	objects, groups, err := under(ctx, storekey.Audit+dir)
	if err != nil {
		return err
	}
	for _, object := range objects {
		s, ok := auditlog.ParseKey(object.Key)
		if !ok {
			continue
		}
		t.segments = append(t.segments, s)
		if object.Replaced || object.Deleted {
			t.altered[object.Key] = object
		} else if object.Unversioned() {
			t.Unchecked = store.ErrUnversioned
		}
	}

	first, last := t.From.Add(-margin).UTC().Format(auditlog.HourLayout), t.To.Add(margin).UTC().Format(auditlog.HourLayout)
	for _, group := range groups {
		below := strings.TrimPrefix(group, storekey.Audit)
		if len(below) > len(first) || below < first[:len(below)] || below > last {
			continue
		}
		if err := t.list(ctx, below, under); err != nil {
			return err
		}
	}
	return nil
}

// within returns the segments that may have records of a span. A name rounds its times down.
func (t *Trail) within(span Span) (all []auditlog.Segment) {
	for _, s := range t.segments {
		if span.overlaps(s.First, s.Last.Add(time.Millisecond)) {
			all = append(all, s)
		}
	}
	return all
}

// Exists reports whether a store has any audit log.
func Exists(ctx context.Context, from store.Records) (bool, error) {
	keys, err := from.List(ctx, storekey.Audit, 1)
	return len(keys) > 0, err
}
