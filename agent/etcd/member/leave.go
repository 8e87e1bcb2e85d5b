package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/progress"
	"rekindle/agent/sleep"
	"rekindle/agent/status"
)

// saveEvery is how often Save checks the progress of the deltas.
const saveEvery = 200 * time.Millisecond

// Save waits until all writes made before the call are in the store: in the next delta, or in a full backup if deltas are disabled. Only
// the leader's node stores backups, so Save does nothing on other nodes.
func (m *Members) Save(ctx context.Context, n *node.Node) error {
	var errs []error
	for _, member := range n.Want.Etcd {
		errs = append(errs, m.save(ctx, n, member, time.Now()))
	}
	return errors.Join(errs...)
}

func (m *Members) save(ctx context.Context, n *node.Node, member plan.Etcd, since time.Time) error {
	config := n.Config.Etcd.Backup
	if config.Disabled || !m.clusterStatus(member).Leads {
		return nil
	}
	if config.NoDeltas {
		return m.BackUp(ctx, n, member)
	}
	defer progress.Waiting(ctx, "etcd "+member.Name+": last delta", "the last writes to reach the store")()
	for {
		now := m.clusterStatus(member)
		if !now.Leads || now.Delta != nil && now.Delta.Proved.After(since) {
			return nil // saved, or a new leader stores the rest
		}
		if err := sleep.For(ctx, saveEvery); err != nil {
			return fmt.Errorf("etcd %s: `rekindle etcd list` shows the last revision in the store: %w", member.Name, err)
		}
	}
}

// clusterStatus returns the recorded status of a member's cluster.
func (m *Members) clusterStatus(member plan.Etcd) status.Etcd {
	for _, e := range m.Recorder.Snapshot().Etcd {
		if e.Cluster == member.Name {
			return e
		}
	}
	return status.Etcd{}
}

// StepDown makes this node's members transfer leadership of their clusters.
func (m *Members) StepDown(ctx context.Context, n *node.Node) error {
	var errs []error
	for _, member := range n.Want.Etcd {
		errs = append(errs, m.stepDown(ctx, n, member))
	}
	return errors.Join(errs...)
}

func (m *Members) stepDown(ctx context.Context, n *node.Node, member plan.Etcd) error {
	record, err := n.Reconciler.Lineage(ctx, member.Name)
	if err != nil || record == nil {
		return err
	}
	own := ""
	var all []peers.Endpoint
	for _, each := range record.Members {
		all = append(all, each.Endpoint())
		if each.Instance == n.Facts.Instance.ID {
			own = each.Name
		}
	}
	if own == "" || len(all) < 2 {
		return nil
	}
	client, err := m.Dial(ctx, n.Inputs, member, all)
	if err != nil {
		return err
	}
	return errors.Join(client.StepDown(ctx, own), client.Close())
}
