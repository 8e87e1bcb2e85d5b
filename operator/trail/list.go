// Package trail reads the audit log that masters have uploaded: it finds records, gaps, and who has deleted an object.
package trail

import (
	"context"
	"slices"
	"strings"
	"time"

	"rekindle/agent/auditlog"
	"rekindle/agent/store"
	"rekindle/agent/storekey"
)

// Span is a time, with both ends.
type Span struct{ From, To time.Time }

func (s Span) overlaps(from, to time.Time) bool { return !from.After(s.To) && !to.Before(s.From) }

// Trail is the segments of a span.
type Trail struct {
	Span
	store    store.Store
	segments []auditlog.Segment // by First, with those of the margin around the span
}

// margin is how far a listing looks beyond its span, to see what came before and after.
const margin = 10 * time.Minute

// List finds the segments of a span. It needs s3:ListBucket.
func List(ctx context.Context, from store.Store, span Span) (*Trail, error) {
	t := &Trail{Span: span, store: from}
	err := t.list(ctx, "")
	slices.SortStableFunc(t.segments, func(a, b auditlog.Segment) int { return a.First.Compare(b.First) })
	return t, err
}

// list descends through the years, months and days that exist, so a long span costs no more than the log has.
func (t *Trail) list(ctx context.Context, dir string) error {
	blobs, groups, err := t.store.Outline(ctx, storekey.Audit+dir, '/')
	if err != nil {
		return err
	}
	for _, blob := range blobs {
		if s, ok := auditlog.ParseKey(blob.Key); ok {
			t.segments = append(t.segments, s)
		}
	}

	first, last := t.From.Add(-margin).UTC().Format(auditlog.HourLayout), t.To.Add(margin).UTC().Format(auditlog.HourLayout)
	for _, group := range groups {
		below := strings.TrimPrefix(group, storekey.Audit)
		if len(below) > len(first) || below < first[:len(below)] || below > last {
			continue
		}
		if err := t.list(ctx, below); err != nil {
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
