package delta

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd/backup"
)

// checkHistory returns ErrGap unless etcd contains the newest write of the last stored delta, and a deletion that ends it.
// A backup without deltas passes, because its manifest has nothing to compare.
//
// Comparing revisions is not enough. If the only master's disk is replaced by an older copy while the store is unreachable, etcd starts
// from that copy. Once it has made as many writes as were lost, its next revision appears to follow the stored deltas, and a restore
// would mix two histories.
func (r *run) checkHistory(ctx context.Context) error {
	from := r.progress.Last
	i := slices.IndexFunc(r.base.Deltas, func(d backup.DeltaEntry) bool { return d.Last == from })
	if i < 0 {
		return nil
	}
	last, err := r.readDelta(ctx, r.base.DeltaKey(r.base.Deltas[i].Base, from))
	if err != nil {
		return err
	}

	if n := len(last.Changes); n > 0 && last.Changes[n-1].Type == mvccpb.Event_DELETE {
		if err := r.checkDeletion(ctx, last.Changes[n-1]); err != nil {
			return err
		}
	}
	for _, change := range slices.Backward(last.Changes) {
		if change.Type == mvccpb.Event_PUT {
			return r.checkWrite(ctx, change)
		}
	}
	return nil
}

// checkWrite returns an error unless etcd also contains the stored write.
func (r *run) checkWrite(ctx context.Context, write *mvccpb.Event) error {
	key, at := string(write.Kv.Key), write.Kv.ModRevision
	found, err := r.keyAt(ctx, key, at)
	if err != nil || found != nil && equal([]*mvccpb.Event{{Kv: found}}, []*mvccpb.Event{write}) {
		return err
	}
	return r.staleDataError("revision %d of %q differs from the stored one", at, key)
}

// checkDeletion returns an error unless etcd deleted the same key at the same revision.
func (r *run) checkDeletion(ctx context.Context, deletion *mvccpb.Event) error {
	key, at := string(deletion.Kv.Key), deletion.Kv.ModRevision
	before, err := r.keyAt(ctx, key, at-1)
	if err != nil {
		return err
	}
	after, err := r.keyAt(ctx, key, at)
	if err != nil || before != nil && after == nil {
		return err
	}
	return r.staleDataError("revision %d does not delete %q, as the stored one does", at, key)
}

// keyAt returns a key as etcd had it at a revision, or nil. It returns ErrGap if that revision is compacted.
func (r *run) keyAt(ctx context.Context, key string, at int64) (*mvccpb.KeyValue, error) {
	// The member has sent later writes, so it has this revision, and needs no quorum to answer.
	answer, err := r.Client.Get(ctx, key, clientv3.WithRev(at), clientv3.WithSerializable())
	switch {
	case errors.Is(err, rpctypes.ErrCompacted):
		return nil, fmt.Errorf("revision %d is compacted, so it cannot be compared with what is stored: %w", at, ErrGap)
	case err != nil && !errors.Is(err, rpctypes.ErrFutureRev):
		return nil, fmt.Errorf("querying etcd for revision %d: %w", at, err)
	case err == nil && len(answer.Kvs) == 1:
		return answer.Kvs[0], nil
	}
	return nil, nil
}

// staleDataError returns an ErrGap explaining that etcd runs on an older copy of its data, and how to recover the missing writes.
func (r *run) staleDataError(sign string, args ...any) error {
	return fmt.Errorf("%s: etcd was started from an older copy of its data: to recover the missing writes, run `rekindle etcd rollback %s`: %w",
		fmt.Sprintf(sign, args...), r.base.ID, ErrGap)
}

// readDelta reads a stored delta. It returns ErrGap if the delta is damaged, because no delta may follow a damaged one.
func (r *run) readDelta(ctx context.Context, key string) (*Delta, error) {
	body, err := r.Blobs.Open(ctx, key, 0, 0)
	if err != nil {
		return nil, fmt.Errorf("existing delta %s: %w", key, err)
	}
	defer body.Close()
	d, err := Read(body)
	if errors.Is(err, ErrDamaged) {
		err = fmt.Errorf("%w: %w", ErrGap, err)
	}
	if err != nil {
		return nil, fmt.Errorf("existing delta %s: %w", key, err)
	}
	return d, nil
}
