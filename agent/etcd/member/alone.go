package member

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// silentAfter is how long a member that fails its health check gets to say what it has.
const silentAfter = 3 * time.Second

// The answers about a master that has no others beside it.
var (
	ErrNotAlone    = errors.New("etcd has other members")
	ErrUnsettled   = errors.New("etcd is being restored, rolled back or moved")
	ErrSilent      = errors.New("etcd does not answer")
	ErrUnprotected = errors.New("the store has no backup with deltas that is fit to restore")
)

// CheckAlone returns nil if this node has the only member of each cluster, nothing is under way, and the store and EC2 answer, as a
// boot needs them to.
func (m Local) CheckAlone(ctx context.Context) error {
	self := m.cloud.Instance.ID
	for _, member := range m.settings.Members {
		record, _, err := etcd.ReadLineage(ctx, m.cloud.Records, member.Name)
		if err != nil {
			return err
		}

		moved := record.MovedTo != "" || record.IsCopyIn(m.reconciler.Store)
		switch {
		case len(record.Members) != 1 || record.Members[0].Instance != self:
			return ErrNotAlone
		case record.State != etcd.Running || record.Change != nil || record.Members[0].Lost != "" || record.RollingBack() || moved:
			return ErrUnsettled
		}
	}

	_, err := m.reconciler.Query.Instances(ctx, []string{self})
	return err
}

// CheckReplaceable returns nil if CheckAlone does, and each cluster has a backup with deltas that is fit to restore.
func (m Local) CheckReplaceable(ctx context.Context) error {
	if m.settings.Backup.Disabled || m.settings.Backup.NoDeltas {
		return ErrUnprotected
	}
	for _, member := range m.settings.Members {
		if err := m.checkBackup(ctx, member.Name); err != nil {
			return err
		}
	}
	return m.CheckAlone(ctx)
}

// SaveForSuccessor stores what the only members have, and checks that there is a backup to restore. If a member does not answer, it
// returns ErrSilent: the store then lacks at least the writes of the last delta's interval.
func (m Local) SaveForSuccessor(ctx context.Context) error {
	if m.settings.Backup.Disabled {
		return ErrUnprotected
	}

	var silent error
	for _, member := range m.settings.Members {
		if err := m.checkBackup(ctx, member.Name); err != nil {
			return err
		}

		asking, cancel := context.WithTimeout(ctx, silentAfter)
		at, err := m.position(asking, member)
		cancel()
		switch {
		case at.revision > 0:
			if err := m.maintainer(m.cloud, m.reconciler, member, m.settings.Backup).MakeUp(ctx, at.revision); err != nil {
				return err
			}
		case etcd.Healthy(ctx, member) == nil:
			return fmt.Errorf("etcd %s serves, and does not tell its revision: %w", member.Name, errors.Join(err, ErrBehind))
		case m.settings.Backup.NoDeltas:
			return ErrUnprotected
		default:
			silent = ErrSilent
		}
	}
	return silent
}

// checkBackup returns ErrUnprotected unless a cluster's present generation has a complete backup, and its last test restore, if any,
// has worked.
func (m Local) checkBackup(ctx context.Context, cluster string) error {
	record, _, err := etcd.ReadLineage(ctx, m.cloud.Records, cluster)
	if err != nil {
		return err
	}

	entries, err := backup.List(ctx, m.cloud.Records, cluster)
	if err != nil {
		return err
	}
	if backup.Latest(entries, record.Generation) == nil {
		return ErrUnprotected
	}
	return checkDrill(ctx, m.cloud.Records, cluster)
}

// checkDrill reads the result of the last test restore from the store, because a reboot erases the status.
func checkDrill(ctx context.Context, records store.Records, cluster string) error {
	data, _, err := records.Get(ctx, storekey.Drill(cluster))
	if errors.Is(err, store.ErrAbsent) {
		return nil
	}
	if err != nil {
		return err
	}

	var last status.EtcdDrill
	if json.Unmarshal(data, &last) != nil || last.Failed != "" {
		return fmt.Errorf("%w: see %s", ErrUnprotected, storekey.Drill(cluster))
	}
	return nil
}
