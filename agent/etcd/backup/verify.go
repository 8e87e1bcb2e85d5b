package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

// Retry limits for reading a chunk.
const (
	attempts   = 4
	pause      = 500 * time.Millisecond // after the first attempt; then longer
	chunkLimit = 2 * time.Minute        // for one attempt
)

// Verification is what Verify found.
type Verification struct {
	Reaches  int64        // the revision that a restore would reach
	Deltas   int          // number of deltas checked
	Stranded []DeltaEntry // deltas that cannot be replayed because of an earlier gap
	Damaged  []string     // what is wrong, one line each
}

// Verify reads a backup as a restore would: the manifest, every chunk, and every delta. It holds a few chunks in memory. The delta
// function checks one delta and returns ErrDamaged if it is damaged; if the function is nil, deltas are only listed.
//
// Verify returns ErrDamaged, with details in the report, if another backup must be used, and store.ErrAbsent if the backup is gone. After
// any other error the backup's state is unknown.
func Verify(ctx context.Context, blobs store.Blobs, entry Entry, delta func(context.Context, DeltaEntry) error) (Verification, error) {
	report := Verification{Reaches: entry.Reaches()}
	manifest, err := ReadManifest(ctx, blobs, entry)
	if err != nil {
		return report, err
	}
	r := reader{blobs: blobs, key: entry.SnapshotKey(), manifest: &manifest, workers: workers(), rate: unlimited}
	if report.Damaged, err = r.check(ctx); err == nil {
		err = report.deltas(ctx, entry, delta)
	}
	if err == nil {
		err = summary(report.Damaged)
	}
	if err != nil {
		return report, fmt.Errorf("backup %s of etcd %s: %w", entry.ID, entry.Cluster, err)
	}
	return report, nil
}

// summary returns an ErrDamaged that lists the first few problems, or nil if there are none.
func summary(damaged []string) error {
	const few = 3
	switch more := len(damaged) - few; {
	case len(damaged) == 0:
		return nil
	case more > 0:
		return damage{fmt.Errorf("%s; and %d more", strings.Join(damaged[:few], "; "), more)}
	}
	return damage{errors.New(strings.Join(damaged, "; "))}
}

func (r *Verification) deltas(ctx context.Context, entry Entry, check func(context.Context, DeltaEntry) error) error {
	reached := entry.Revision
	for _, d := range entry.Deltas {
		if d.Base > reached {
			r.Stranded = append(r.Stranded, d)
			continue
		}
		reached = max(reached, d.Last)
		if check == nil {
			continue
		}
		if err := check(ctx, d); errors.Is(err, ErrDamaged) {
			r.Damaged = append(r.Damaged, err.Error())
		} else if err != nil {
			return err
		}
		r.Deltas++
	}
	return nil
}

// reader reads the chunks of a snapshot back.
type reader struct {
	blobs    store.Blobs
	key      string
	manifest *Manifest
	workers  int
	rate     int64 // bytes of the database a second
}

// check describes each damaged chunk, in order. It returns an error if it could not finish checking.
func (r *reader) check(ctx context.Context) ([]string, error) {
	damaged, begun := make([]string, len(r.manifest.Chunks)), time.Now()
	group, ctx := errgroup.WithContext(ctx)
	for n := range r.workers {
		group.Go(func() error {
			decoder, err := Decoder()
			if err != nil {
				return err
			}
			defer decoder.Close()
			var packed, data []byte
			for i := n; i < len(damaged); i += r.workers {
				pace(ctx, begun, int64(i)*ChunkSize, r.rate)
				packed, data, err = r.chunk(ctx, i, decoder, packed, data)
				switch {
				case errors.Is(err, ErrDamaged):
					damaged[i] = fmt.Sprintf("chunk %d: %v", i, err)
				case err != nil:
					return fmt.Errorf("chunk %d: %w", i, err)
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(damaged, func(text string) bool { return text == "" }), nil
}

// chunk reads and verifies one chunk, reusing the buffers.
func (r *reader) chunk(ctx context.Context, i int, decoder *zstd.Decoder, packed, data []byte) ([]byte, []byte, error) {
	c := r.manifest.Chunks[i]
	packed = resize(packed, int(c.Length))
	if err := r.read(ctx, c, packed); err != nil {
		return packed, data, err
	}
	_, length := r.manifest.Span(i)
	data, err := c.Decode(decoder, packed, resize(data, int(length)), length)
	return packed, data, err
}

// read fills packed. Short reads are retried, because the listing showed that the object has the right size.
func (r *reader) read(ctx context.Context, c Chunk, packed []byte) error {
	for attempt := 1; ; attempt++ {
		err := r.attempt(ctx, c, packed)
		if err == nil || attempt == attempts || errors.Is(err, store.ErrAbsent) || sleep.About(ctx, time.Duration(attempt)*pause) != nil {
			return err
		}
	}
}

func (r *reader) attempt(ctx context.Context, c Chunk, packed []byte) error {
	ctx, cancel := context.WithTimeout(ctx, chunkLimit)
	defer cancel()
	body, err := r.blobs.Open(ctx, r.key, c.Offset, c.Length)
	if err != nil {
		return err
	}
	defer body.Close()
	if _, err := io.ReadFull(body, packed); err != nil {
		return fmt.Errorf("%s: %w", r.key, err)
	}
	return nil
}
