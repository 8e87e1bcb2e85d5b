package audit

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/klauspost/compress/gzip"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/controlplane/auditlog"
	"rekindle/agent/store"
)

const (
	// parallelReads is how many segments are read at a time, and held in memory. Most have a few kilobytes.
	parallelReads = 32
	// maxSegment bounds a segment's lines, in bytes. Quoting can make an unreadable one six times as long.
	maxSegment = 8 * auditlog.MaxLine
)

// Search calls found for the wanted records, the earliest first, and stops at its error. wanted is called concurrently. The gaps are
// those that only reading shows. It needs s3:GetObject.
func (t *Trail) Search(ctx context.Context, wanted func(Record) bool, found func(Record) error) (gaps []Gap, err error) {
	var waiting []Record
	for rest := t.within(t.Span); len(rest) > 0; {
		some := rest[:min(parallelReads, len(rest))]
		rest = rest[len(some):]
		contents, err := t.readAll(ctx, some, func(r Record) bool { return t.overlaps(r.Time, r.Time) && wanted(r) })
		if err != nil {
			return gaps, err
		}

		for i, c := range contents {
			waiting = append(waiting, c.records...)
			if s := some[i]; errors.Is(c.flaw, errNoOriginal) {
				gaps = extend(gaps, Gap{spanOf(s), s.Instance, c.flaw.Error()})
			} else if c.flaw != nil {
				gaps = append(gaps, Gap{Span{s.First, s.Last}, s.Instance, fmt.Sprintf("%s: %v", s.Key(), c.flaw)})
			}
		}
		slices.SortStableFunc(waiting, byTime)
		for ; len(waiting) > 0 && (len(rest) == 0 || waiting[0].Time.Before(rest[0].First)); waiting = waiting[1:] {
			if err := found(waiting[0]); err != nil {
				return gaps, err
			}
		}
	}
	return gaps, nil
}

func byTime(a, b Record) int { return a.Time.Compare(b.Time) }

// content is the wanted records of a segment.
type content struct {
	records []Record
	flaw    error // why some may be missing
}

func (t *Trail) readAll(ctx context.Context, segments []auditlog.Segment, wanted func(Record) bool) ([]content, error) {
	all := make([]content, len(segments))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallelReads)
	for i, s := range segments {
		group.Go(func() error {
			packed, flaw, err := t.read(ctx, s.Key())
			switch {
			case errors.Is(err, store.ErrAbsent), errors.Is(err, store.ErrArchived):
				all[i].flaw = err
			case err != nil:
				return err
			default:
				all[i] = parse(packed, wanted)
			}
			all[i].flaw = cmp.Or(flaw, all[i].flaw)
			return nil
		})
	}
	return all, group.Wait()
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

var errDamaged = errors.New("the object is damaged")

func parse(packed []byte, wanted func(Record) bool) (c content) {
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return content{flaw: errDamaged}
	}

	limited := &io.LimitedReader{R: unzipped, N: maxSegment}
	lines := bufio.NewScanner(limited)
	lines.Buffer(nil, maxSegment)
	for lines.Scan() {
		var r Record
		if json.Unmarshal(lines.Bytes(), &r) != nil || r.Time.IsZero() {
			c.flaw = errors.New("a line is no record, as after a crash or with a full disk")
		} else if wanted(r) {
			r.Line = bytes.Clone(lines.Bytes())
			c.records = append(c.records, r)
		}
	}
	if lines.Err() != nil || limited.N == 0 {
		return content{flaw: errDamaged} // gzip's checksum is at the end, so no line can be trusted
	}
	return c
}
