package member

import (
	"context"
	"errors"
	"slices"
	"time"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/progress"
	"rekindle/agent/sleep"
)

// silentFor is how long the last voter may fail to answer before Close gives it up. A member that has just become the last one is elected
// within this time.
const silentFor = 15 * time.Second

// Close waits until the store has every write of each cluster whose last voter is here, and records the last revision. The master has
// stepped aside, so no write follows.
func (m *Members) Close(ctx context.Context, n *node.Node) error {
	if n.Config.Etcd.Backup.Disabled {
		return nil
	}

	var errs []error
	for _, member := range n.Want.Etcd {
		errs = append(errs, m.close(ctx, n, member))
	}
	return errors.Join(errs...)
}

func (m *Members) close(ctx context.Context, n *node.Node, member plan.Etcd) error {
	wait := progress.WaitingOn(ctx, "etcd "+member.Name+": close", "the store to have the cluster's last writes")
	defer wait.Done()

	var last int64 // later revisions only expire keys
	for answered := time.Now(); ; {
		revision, err := m.revisionIfLast(ctx, member)
		switch {
		case err != nil && (time.Since(answered) > silentFor || m.hasLeft(ctx, n, member)):
			m.Logger.Info("this node has no member that could close the cluster", "etcd", member.Name, "error", err)
			return nil
		case err != nil:
		case revision == 0:
			return nil
		default:
			if last == 0 {
				last = revision
			}
			err = m.closeAt(ctx, n, member, last)
			answered = time.Now()
		}

		if err == nil || sleep.For(ctx, time.Second/2) != nil {
			return err
		}
		wait.Update(err.Error())
	}
}

// closeAt records the closure if the store has the revision. Without deltas it takes a backup first.
func (m *Members) closeAt(ctx context.Context, n *node.Node, member plan.Etcd, revision int64) error {
	if n.Config.Etcd.Backup.NoDeltas {
		if err := m.BackUp(ctx, n, member, ""); err != nil {
			return err
		}
	} else if deltas := m.clusterStatus(member).Delta; deltas == nil || deltas.Reaches < revision {
		return errors.New("the deltas are behind: `rekindle etcd list` shows the last revision in the store")
	}

	if n.API().Own == "" { // the API servers are on other nodes, and may still write
		return nil
	}
	m.Logger.Info("the store has the cluster's last write", "etcd", member.Name, "revision", revision)
	ctx, cancel := context.WithTimeout(ctx, silentFor)
	defer cancel()
	if err := n.Reconciler.RecordClosure(ctx, member.Name, revision); err != nil {
		m.Logger.Warn("the next master cannot prove that nothing is lost", "etcd", member.Name, "error", err)
	}
	return nil
}

// revisionIfLast returns the cluster's revision if this node has its only voter, and otherwise 0.
func (m *Members) revisionIfLast(ctx context.Context, member plan.Etcd) (int64, error) {
	client, own, err := m.dialOwn(ctx, member)
	if err != nil {
		return 0, err
	}
	defer client.Close()

	view, err := client.View(ctx) // linearizable, so the member has applied all writes
	if err != nil {
		return 0, err
	}
	health, err := client.Health(ctx, own)
	if err != nil || slices.ContainsFunc(view.Members, func(other peers.Member) bool { return other.ID != health.ID && !other.Learner }) {
		return 0, err
	}
	return health.Revision, nil
}

// hasLeft reports whether the lineage is known to have no member on this instance.
func (m *Members) hasLeft(ctx context.Context, n *node.Node, member plan.Etcd) bool {
	ctx, cancel := context.WithTimeout(ctx, silentFor)
	defer cancel()
	record, err := n.Reconciler.Lineage(ctx, member.Name)
	all, _ := membersAndPeers(record, n.Facts.Instance.ID)
	return err == nil && all == nil
}
