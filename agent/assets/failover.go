package assets

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/progress"
	"rekindle/agent/reasons"
	"rekindle/agent/sleep"
	"rekindle/agent/store"
)

// corruptTries is how many corrupt copies of a chunk a source may deliver before it is skipped. One may be a network error; two mean that
// the stored object is corrupt.
const corruptTries = 2

// failover tracks how each source has failed during one transfer, and picks the source to try next.
type failover struct {
	store   *Store
	object  Object
	chunk   int
	sources []sourceState
	rounds  int // without progress
}

// sourceState is the failure history of one source within a transfer.
type sourceState struct {
	last    error
	refused bool // the object is missing or access is denied, so retrying is pointless
	corrupt int  // corrupt copies of the current chunk
	skip    bool // failed in this round
}

// corruption is the error for a chunk that does not match the manifest.
type corruption struct {
	chunk             int
	digest, got, want string
}

func (c *corruption) Error() string {
	return fmt.Sprintf("chunk %d: %s is %s, the manifest says %s", c.chunk, c.digest, c.got, c.want)
}

// diskFailure is a local disk error, which trying another source cannot fix.
type diskFailure struct{ error }

func (d *diskFailure) Unwrap() error { return d.error }

func newFailover(s *Store, o Object) *failover {
	return &failover{store: s, object: o, sources: make([]sourceState, len(s.sources))}
}

// next returns the most preferred source that has not failed in this round; sources that are down come last. When all have failed, it
// backs off and starts another round.
func (t *failover) next(ctx context.Context, chunk int) (int, error) {
	t.chunk = chunk
	for {
		down, candidates := -1, 0
		for i := range t.sources {
			a := &t.sources[i]
			if a.refused || a.corrupt >= corruptTries || !t.store.serves(i, t.object) {
				continue
			}
			candidates++
			switch {
			case a.skip:
			case t.store.health[i].usable():
				return i, nil
			case down < 0:
				down = i
			}
		}
		switch {
		case candidates == 0:
			return 0, t.exhaustedError()
		case down >= 0:
			return down, nil
		}
		if err := t.newRound(ctx); err != nil {
			return 0, err
		}
	}
}

func (t *failover) newRound(ctx context.Context) error {
	defer progress.Waiting(ctx, "assets: "+t.object.Path, "a source to answer: "+t.reasons().Error())()
	if err := sleep.For(ctx, sleep.Backoff(t.rounds, firstPause, lastPause)); err != nil {
		return t.gaveUp(err)
	}
	t.rounds++
	for i := range t.sources {
		t.sources[i].skip = false
	}
	return nil
}

// progressed clears the per-chunk failure state after chunks have arrived.
func (t *failover) progressed() {
	t.rounds = 0
	for i := range t.sources {
		t.sources[i].corrupt, t.sources[i].skip = 0, false
	}
}

func (t *failover) corrupted() bool {
	return slices.ContainsFunc(t.sources, func(s sourceState) bool { return s.corrupt > 0 })
}

// failed records a failure of source i. It returns an error if trying another source cannot help.
func (t *failover) failed(i int, err error) error {
	a := &t.sources[i]
	a.last, a.skip = err, true
	if disk, ok := errors.AsType[*diskFailure](err); ok {
		return disk.error
	}
	logger := t.store.options.Logger.With("source", t.store.sources[i].String(), "path", t.object.Path)
	switch _, bad := errors.AsType[*corruption](err); {
	case bad:
		a.corrupt++
		logger.Warn("asset: corrupt chunk, trying another source", "error", err)
	case errors.Is(err, store.ErrConflict) && t.object.ETag != "":
		return reasons.Fail(reasons.AssetCorrupt, "publish into a new path instead of overwriting, then restart the agent",
			fmt.Errorf("%s: %w", t.store.sources[i], err))
	case isNotFound(err), errors.Is(err, store.ErrDenied):
		a.refused = true
		logger.Warn("asset: not at this source", "error", err)
	default:
		t.store.health[i].failure(errors.Is(err, errStalled))
		logger.Info("asset: retrying", "error", err)
	}
	return nil
}

// exhaustedError returns the error to report when no source is left to try.
func (t *failover) exhaustedError() error {
	err := fmt.Errorf("chunk %d of %s: %w", t.chunk, t.store.locate(t.object), t.reasons())
	switch {
	case t.corrupted():
		return reasons.Fail(reasons.AssetCorrupt, "delete that object from the sources that have a corrupt copy and run rekindle publish again", err)
	case errors.Is(err, store.ErrDenied):
		return reasons.Fail(reasons.StoreDenied, deniedHint, err)
	}
	return reasons.Fail(reasons.AssetMissing, "run rekindle publish for this store again; it uploads what is missing", err)
}

const (
	deniedHint      = "allow s3:GetObject on the store's objects, s3:ListBucket on its bucket, and kms:Decrypt if it is encrypted with KMS"
	unreachableHint = "check the route, endpoint and security groups from this subnet to the store"
)

func (t *failover) gaveUp(cause error) error {
	err := fmt.Errorf("chunk %d of %s: %w", t.chunk, t.store.locate(t.object), cause)
	if reasons := t.reasons(); len(reasons) > 0 {
		err = fmt.Errorf("%w; %w", err, reasons)
	}
	if errors.Is(cause, context.Canceled) {
		return err
	}
	return reasons.Fail(reasons.StoreUnreached, unreachableHint, err)
}

// failures holds the last error of each source.
type failures []error

func (r failures) Error() string {
	var all []string
	for _, err := range r {
		all = append(all, err.Error())
	}
	return strings.Join(all, "; ")
}

func (r failures) Unwrap() []error { return r }

func (t *failover) reasons() failures {
	var all failures
	for i, a := range t.sources {
		if a.last != nil {
			all = append(all, fmt.Errorf("%s: %w", t.store.sources[i], a.last))
		}
	}
	return all
}
