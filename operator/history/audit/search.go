package audit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/store"
)

const (
	// parallelReads is how many segments are fetched at a time, and held packed. Most have a few kilobytes.
	parallelReads = 32
	// maxUnpacked is how many bytes are parsed at a time. More uses more cores and memory. A larger segment is parsed alone.
	maxUnpacked = 16 << 20
)

// Search calls found for the wanted records, the earliest first, and stops at its error. wanted is called concurrently. The gaps are
// those that only reading shows. It needs s3:GetObject.
func (t *Trail) Search(ctx context.Context, wanted func(Record) bool, found func(Record) error) (gaps []Gap, err error) {
	var waiting []Record
	var fetched []packedSegment // the beginning of rest
	for rest := t.within(t.Span); len(rest) > 0; {
		if len(fetched) == 0 {
			if fetched, err = t.fetchAll(ctx, rest[:min(parallelReads, len(rest))]); err != nil {
				return gaps, err
			}
		}

		contents := parseSome(fetched, t.KeepLines, func(r Record) bool { return t.overlaps(r.Time, r.Time) && wanted(r) })
		for i, c := range contents {
			waiting, gaps = append(waiting, c.records...), withFlaw(gaps, rest[i], c.flaw)
		}
		rest, fetched = rest[len(contents):], fetched[len(contents):]

		slices.SortStableFunc(waiting, byTime)
		for ; len(waiting) > 0 && (len(rest) == 0 || waiting[0].Time.Before(rest[0].First)); waiting = waiting[1:] {
			if err := t.deliver(ctx, waiting[0], found); err != nil {
				return gaps, err
			}
		}
	}
	return gaps, nil
}

func byTime(a, b Record) int { return a.Time.Compare(b.Time) }

func withFlaw(gaps []Gap, s auditlog.Segment, flaw error) []Gap {
	switch {
	case flaw == nil:
		return gaps
	case errors.Is(flaw, errNoOriginal):
		return extend(gaps, Gap{spanOf(s), s.Instance, flaw.Error()})
	}
	return append(gaps, Gap{Span{s.First, s.Last}, s.Instance, fmt.Sprintf("%s: %v", s.Key(), flaw)})
}

// deliver calls found, after it has read a long line again.
func (t *Trail) deliver(ctx context.Context, r Record, found func(Record) error) error {
	if r.long.key == "" {
		return found(r)
	}

	packed, _, err := t.read(ctx, r.long.key)
	if err == nil {
		r.Line, err = r.long.in(packed)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", r.long.key, err)
	}
	return found(r)
}

func (t *Trail) fetchAll(ctx context.Context, segments []auditlog.Segment) ([]packedSegment, error) {
	all := make([]packedSegment, len(segments))
	group, ctx := errgroup.WithContext(ctx)
	for i, s := range segments {
		group.Go(func() error {
			packed, flaw, err := t.read(ctx, s.Key())
			switch {
			case errors.Is(err, store.ErrAbsent), errors.Is(err, store.ErrArchived):
				all[i].flaw = err
			case err != nil:
				return err
			default:
				all[i] = measure(s.Key(), packed)
			}
			all[i].flaw = cmp.Or(flaw, all[i].flaw)
			return nil
		})
	}
	return all, group.Wait()
}

// parseSome parses the first segment, and as many more as maxUnpacked allows.
func parseSome(segments []packedSegment, keepLines bool, wanted func(Record) bool) []content {
	n, size := 1, segments[0].size
	for ; n < len(segments) && size+segments[n].size <= maxUnpacked; n++ {
		size += segments[n].size
	}

	all := make([]content, n)
	var group sync.WaitGroup
	for i := range n {
		group.Go(func() { all[i] = segments[i].parse(keepLines, wanted) })
	}
	group.Wait()
	return all
}

var errNoOriginal = errors.New("the originals of replaced or deleted objects were not read: allow s3:GetObjectVersion on audit/*")

// read returns a segment as its master wrote it, or else with a flaw as it is now.
func (t *Trail) read(ctx context.Context, key string) (packed []byte, flaw, err error) {
	if fate, altered := t.altered[key]; altered {
		packed, err = t.store.Original(ctx, fate)
		if !errors.Is(err, store.ErrDenied) {
			return packed, nil, err
		}
		flaw = errNoOriginal
	}
	packed, _, err = t.store.Get(ctx, key)
	return packed, flaw, err
}
