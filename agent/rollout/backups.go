package rollout

import (
	"context"
	"errors"
	"fmt"

	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/plan"
	"rekindle/agent/rollout/record"
	"rekindle/agent/versions"
)

// backUpBeforeUpgrade takes a full backup of the local members if this node is the first in the cluster to change version.
// `rekindle etcd rollback` can restore it.
func (r *Coordinator) backUpBeforeUpgrade(ctx context.Context, n Local) error {
	if n.backup.Disabled || !n.isServer() {
		return nil
	}
	running, err := versions.Read(ctx, n.records)
	if record.IsOutage(err) {
		return fmt.Errorf("the running versions, for the backup before an upgrade: %w", err)
	}
	if err != nil {
		return nil //nolint:nilerr // the versions are unknown without the record, and regular backups exist anyway
	}
	was := running.Servers[n.instance]
	if sameVersions(was, n.runs) || was == (versions.Server{}) {
		return nil
	}
	for _, other := range running.Servers {
		if sameVersions(other, n.runs) {
			return nil
		}
	}
	return r.backUp(ctx, n, n.want.Etcd, backup.NewVersion)
}

func (r *Coordinator) backUp(ctx context.Context, n Local, members []plan.Etcd, reason backup.Reason) error {
	for _, member := range members {
		if etcd.Healthy(ctx, member) != nil {
			continue // an unhealthy member has no data that the others lack
		}
		if err := n.members().BackUp(ctx, member, reason); err != nil && !errors.Is(err, backup.ErrNotNow) {
			return fmt.Errorf("backup of etcd %s before the change: %w", member.Name, err)
		}
	}
	return nil
}

// sameVersions reports whether two nodes run the same versions.
func sameVersions(a, b versions.Server) bool { return a.Kubernetes == b.Kubernetes && a.Etcd == b.Etcd }

// BackUpBefore takes the backups that a change from one publication to the next calls for. A backup with new settings proves them,
// while the regular backups still run with the old ones.
func (r *Coordinator) BackUpBefore(ctx context.Context, was, next Local) error {
	if settings := next.backup; settings.Disabled || settings == was.backup {
		return r.backUpBeforeUpgrade(ctx, next)
	}
	if !sameVersions(was.runs, next.runs) {
		return r.backUp(ctx, next, was.want.Etcd, backup.NewVersion)
	}
	return r.backUp(ctx, next, was.want.Etcd, backup.NewSettings)
}
