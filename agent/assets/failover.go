package assets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/egress"
	"rekindle/internal/sleep"
)

// maxCorruptCopies is how many corrupt copies of a chunk a source may deliver before it is skipped. One may be a network error; two mean that
// the stored object is corrupt.
const maxCorruptCopies = 2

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
func (f *failover) next(ctx context.Context, chunk int) (int, error) {
	f.chunk = chunk
	for {
		down, candidates := -1, 0
		for i := range f.sources {
			state := &f.sources[i]
			if state.refused || state.corrupt >= maxCorruptCopies || !f.store.serves(i, f.object) {
				continue
			}
			candidates++
			switch {
			case state.skip:
			case f.store.health[i].usable():
				return i, nil
			case down < 0:
				down = i
			}
		}
		switch {
		case candidates == 0:
			return 0, f.exhaustedError()
		case down >= 0:
			return down, nil
		}
		if err := f.newRound(ctx); err != nil {
			return 0, err
		}
	}
}

func (f *failover) newRound(ctx context.Context) error {
	defer progress.Waiting(ctx, "assets: "+f.object.Path, "a source to answer: "+f.failures().Error())()
	if err := sleep.About(ctx, sleep.Backoff(f.rounds, firstPause, maxPause)); err != nil {
		return f.abortedError(err)
	}
	f.rounds++
	for i := range f.sources {
		f.sources[i].skip = false
	}
	return nil
}

// progressed clears the per-chunk failure state after chunks have arrived.
func (f *failover) progressed() {
	f.rounds = 0
	for i := range f.sources {
		f.sources[i].corrupt, f.sources[i].skip = 0, false
	}
}

func (f *failover) corrupted() bool {
	return slices.ContainsFunc(f.sources, func(s sourceState) bool { return s.corrupt > 0 })
}

// failed records a failure of source i. It returns an error if trying another source cannot help.
func (f *failover) failed(i int, err error) error {
	state := &f.sources[i]
	state.last, state.skip = err, true
	if disk, ok := errors.AsType[*diskFailure](err); ok {
		return disk.error
	}
	logger := f.store.options.Logger.With("source", f.store.sources[i].String(), "path", f.object.Path)
	switch _, bad := errors.AsType[*corruption](err); {
	case bad, errors.Is(err, store.ErrShort):
		state.corrupt++
		logger.Warn("asset: corrupt chunk, trying another source", "error", err)
	case errors.Is(err, store.ErrConflict) && f.object.ETag != "":
		return reasons.Fail(reasons.AssetCorrupt, "publish into a new path instead of overwriting, then restart the agent",
			fmt.Errorf("%s: %w", f.store.sources[i], err))
	case isNotFound(err), errors.Is(err, store.ErrDenied), errors.Is(err, store.ErrArchived):
		state.refused = true
		logger.Warn("asset: not at this source", "error", err)
	default:
		f.store.health[i].recordFailure(errors.Is(err, errStalled))
		logger.Info("asset: retrying", "error", err)
	}
	return nil
}

// exhaustedError returns the error to report when no source is left to try.
func (f *failover) exhaustedError() error {
	err := fmt.Errorf("chunk %d of %s: %w", f.chunk, f.store.locate(f.object), f.failures())
	switch {
	case f.corrupted():
		return reasons.Fail(reasons.AssetCorrupt, "delete that object from the sources that have a corrupt copy and run rekindle publish again", err)
	case errors.Is(err, store.ErrDenied):
		return reasons.Fail(reasons.StoreAccessDenied, deniedHint, err)
	}
	return reasons.Fail(reasons.AssetMissing, "run rekindle publish for this store again; it uploads what is missing", err)
}

const (
	deniedHint      = "allow s3:GetObject on the store's objects, s3:ListBucket on its bucket, and kms:Decrypt if it is encrypted with KMS"
	unreachableHint = "check the route, endpoint and security groups from this subnet to the store"
)

// unreachableError returns the error for sources that do not answer. If a proxy is the cause, its remedy names the proxy.
func unreachableError(err error) error {
	return reasons.Fail(reasons.StoreUnreachable, cmp.Or(egress.Remedy(err), unreachableHint), err)
}

func (f *failover) abortedError(cause error) error {
	err := fmt.Errorf("chunk %d of %s: %w", f.chunk, f.store.locate(f.object), cause)
	if all := f.failures(); len(all) > 0 {
		err = fmt.Errorf("%w; %w", err, all)
	}
	if errors.Is(cause, context.Canceled) {
		return err
	}
	return unreachableError(err)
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

func (f *failover) failures() failures {
	var all failures
	for i, state := range f.sources {
		if state.last != nil {
			all = append(all, fmt.Errorf("%s: %w", f.store.sources[i], state.last))
		}
	}
	return all
}
