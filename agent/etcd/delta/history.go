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

// checkHistory returns ErrGap unless etcd contains the newest write of the last stored delta.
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
	for _, change := range slices.Backward(last.Changes) {
		if change.Type == mvccpb.Event_PUT { // a deletion leaves nothing to compare
			return r.checkWrite(ctx, change)
		}
	}
	return nil
}

// checkWrite returns an error unless etcd also contains the stored write.
func (r *run) checkWrite(ctx context.Context, write *mvccpb.Event) error {
	key, at := string(write.Kv.Key), write.Kv.ModRevision
	// The member has sent later writes, so it has this revision, and needs no quorum to answer.
	answer, err := r.Client.Get(ctx, key, clientv3.WithRev(at), clientv3.WithSerializable())
	switch {
	case errors.Is(err, rpctypes.ErrCompacted):
		return fmt.Errorf("revision %d is compacted, so it cannot be compared with what is stored: %w", at, ErrGap)
	case err != nil && !errors.Is(err, rpctypes.ErrFutureRev):
		return fmt.Errorf("querying etcd for revision %d: %w", at, err)
	case err == nil && len(answer.Kvs) == 1 && equal([]*mvccpb.Event{{Kv: answer.Kvs[0]}}, []*mvccpb.Event{write}):
		return nil
	}
	return r.staleDataError("revision %d of %q differs from the stored one", at, key)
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
