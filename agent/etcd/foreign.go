package etcd

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Foreign is the instance of a member that another tool runs, such as kOps or kubeadm. That tool may bring the member back on any
// instance, so it is never gone unless an operator says so (docs/reference/lineage.md, rule 17).
const Foreign = "foreign"

// The values of Lineage.Move.
const (
	Importing = "importing" // an operator uploads a snapshot; no master may begin
	Imported  = "imported"  // the next master restores it, and until then the operator may import another
	Returned  = "returned"  // the cluster has gone back to the other tool; no master may join
)

// IsForeign reports whether another tool runs the member.
func (m Member) IsForeign() bool { return m.Instance == Foreign }

// IsOurs reports whether an agent runs the member.
func (m Member) IsOurs() bool { return !m.IsForeign() && m.Instance != unknownInstance }

// HasForeign reports whether a move is under way. The record may be nil.
func (l *Lineage) HasForeign() bool {
	return l != nil && slices.ContainsFunc(l.Members, Member.IsForeign)
}

// AwaitedKey names an object which says that the cluster exists elsewhere. It begins with the record's key, so agents
// take it for a trace of a record, and create no cluster. It is no record, since one would stop members that run.
func AwaitedKey(cluster string) string { return storekey.Lineage(cluster) + ".awaited" }

// Await keeps masters from creating a cluster in a store that has had none. It reports whether they now wait for its data.
func Await(ctx context.Context, s store.Store, cluster string) (bool, error) {
	if _, _, err := ReadLineage(ctx, s, cluster); !errors.Is(err, store.ErrAbsent) {
		return false, err
	}

	_, err := s.Put(ctx, AwaitedKey(cluster), []byte("This cluster exists elsewhere: see docs/guides/move-in.md.\n"), "")
	if errors.Is(err, store.ErrConflict) {
		err = nil
	}
	return err == nil, err
}

// IsAwaited reports whether Await has been called for a cluster that still has no record.
func IsAwaited(ctx context.Context, records store.Records, cluster string) (bool, error) {
	if _, _, err := ReadLineage(ctx, records, cluster); !errors.Is(err, store.ErrAbsent) {
		return false, err
	}

	_, _, err := records.Get(ctx, AwaitedKey(cluster))
	if errors.Is(err, store.ErrAbsent) {
		return false, nil
	}
	return err == nil, err
}

// BeginEmpty lets the masters create a cluster that was awaited. A versioned bucket keeps the trace for ever, so it writes the record of
// a creation whose master is lost, which the next master takes over. Masters still refuse if the store has backups.
func BeginEmpty(ctx context.Context, records store.Records, logger *slog.Logger, cluster string) error {
	uid := NewUID()
	return CreateLineage(ctx, records, logger, cluster, &Lineage{
		UID: uid, Generation: 1, State: Creating, Token: ClusterToken(uid, 1), Holder: LastWriter{Instance: ByOperator},
		Members: []Member{{Name: ByOperator, Instance: ByOperator, PeerURL: ByOperator, Lost: ByOperator}},
	})
}

// IsUnclaimed reports whether the record is that of BeginEmpty, and no master has taken it over.
// The record may be nil.
func (l *Lineage) IsUnclaimed() bool {
	return l != nil && l.State == Creating && l.on(ByOperator) != nil
}
