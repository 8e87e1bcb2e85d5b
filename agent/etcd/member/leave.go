package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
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
	backups := n.Config.Etcd.Backup
	if backups.Disabled || !m.clusterStatus(member).Leads && !m.resuming() {
		return nil
	}
	if backups.NoDeltas {
		return m.BackUp(ctx, n, member, "")
	}
	defer progress.Waiting(ctx, "etcd "+member.Name+": last delta", "the last writes to reach the store")()
	for {
		now := m.clusterStatus(member)
		follows := !now.Leads && !m.resuming()
		if follows || now.Delta != nil && now.Delta.Proved.After(since) {
			return nil // saved, or a new leader stores the rest
		}
		if err := sleep.For(ctx, saveEvery); err != nil {
			return fmt.Errorf("etcd %s: `rekindle etcd list` shows the last revision in the store: %w", member.Name, err)
		}
	}
}

// Announce records that this node's members are about to leave, and waits for the end of another member's restart.
func (m *Members) Announce(ctx context.Context, n *node.Node) error {
	if len(n.Want.Etcd) == 0 {
		return nil
	}
	return announceDeparture(ctx, n.Records, n.Facts.Instance.ID, m.Logger)
}

// Leave takes this node's members out of their clusters. A member on an EBS volume stays if the instance is terminated, because its
// successor continues with the volume.
func (m *Members) Leave(ctx context.Context, n *node.Node, terminated bool) error {
	var errs []error
	for _, member := range n.Want.Etcd {
		if terminated && onVolume(n.Config.Volumes.EBS, member) {
			continue
		}
		err := n.Reconciler.Leave(ctx, member, func() { m.stepDownToLeave(ctx, n, member) })
		if !errors.Is(err, etcd.ErrLastMember) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// stepsDownWithin bounds the transfer of leadership before a removal. It covers the wait for a silent member; more delays the removal.
const stepsDownWithin = 10 * time.Second

func (m *Members) stepDownToLeave(ctx context.Context, n *node.Node, member plan.Etcd) {
	ctx, cancel := context.WithTimeout(ctx, stepsDownWithin)
	defer cancel()
	if err := m.stepDown(ctx, n, member); err != nil {
		m.Logger.Warn("etcd may have to elect another leader when this member has left", "etcd", member.Name, "error", err)
	}
}

// leadsWithin is how long the maintenance may take to notice that its member leads.
const leadsWithin = 15 * time.Second

func onVolume(volumes []config.EBSVolume, member plan.Etcd) bool {
	return slices.ContainsFunc(volumes, func(v config.EBSVolume) bool { return strings.HasPrefix(member.DataDir+"/", v.Path+"/") })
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
	if etcd.Healthy(ctx, member) != nil {
		return nil //nolint:nilerr // it does not lead
	}
	record, err := n.Reconciler.Lineage(ctx, member.Name)
	if err != nil || record == nil {
		return err
	}
	own := ""
	all := record.Endpoints()
	for _, each := range record.Members {
		if each.Instance == n.Facts.Instance.ID {
			own = each.Name
		}
	}
	if own == "" || len(all) < 2 {
		return nil
	}
	client, err := m.Dial(ctx, n.Facts.Instance.PrivateIPv4, member, all)
	if err != nil {
		return err
	}
	return errors.Join(client.StepDown(ctx, own), client.Close())
}
