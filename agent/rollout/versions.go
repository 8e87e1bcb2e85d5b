package rollout

import (
	"context"
	"errors"
	"fmt"

	"rekindle/agent/aws"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/plan"
	"rekindle/agent/versions"
)

// RecordRunning writes this node's versions to the store if it runs an API server or etcd.
func (r *Coordinator) RecordRunning(ctx context.Context, n Local) {
	if !n.isServer() {
		return
	}
	err := r.forgetOverridden(ctx, n)
	if err == nil {
		err = versions.RecordRunning(ctx, n.records, n.instance, n.runs, n.live)
	}
	if err == nil {
		err = r.forgetReplaced(ctx, n)
	}
	if err == nil {
		err = r.recordHeld(ctx, n)
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, errNotInForce) {
		r.Logger.Warn("cannot record this node's versions in the store", "error", err)
	}
}

// mark records what this node is restarting; "" means healthy. A node without write permission restarts anyway, as it could before the
// record was introduced.
func (r *Coordinator) mark(ctx context.Context, n Local, restarting string) error {
	if !n.isServer() {
		return nil
	}
	err := versions.Mark(ctx, n.records, n.instance, restarting)
	if aws.Denied(err) {
		r.Logger.Warn("cannot report this restart to the other masters: allow s3:GetObject and s3:PutObject on discovery/* in the store", "error", err)
		return nil
	}
	return err
}

// forgetReplaced removes servers from the record whose etcd members were removed by their replacements. Otherwise their versions would
// hold other nodes back until EC2 is queried.
func (r *Coordinator) forgetReplaced(ctx context.Context, n Local) error {
	members := map[string]bool{}
	for _, member := range n.want.Etcd {
		lineage, err := n.members().Lineage(ctx, member.Name)
		if err != nil || lineage == nil {
			return err
		}
		for _, m := range lineage.Members {
			members[m.Instance] = true
		}
	}
	if len(members) == 0 {
		return nil
	}
	return versions.Forget(ctx, n.records, func(instance string, s versions.Server) bool { return s.Etcd != "" && !members[instance] })
}

// backUpBeforeUpgrade takes a full backup of the local members if this node is the first in the cluster to change version.
// `rekindle etcd rollback` can restore it.
func (r *Coordinator) backUpBeforeUpgrade(ctx context.Context, n Local) error {
	if n.backup.Disabled || !n.isServer() {
		return nil
	}
	record, err := versions.Read(ctx, n.records)
	if IsOutage(err) {
		return fmt.Errorf("the running versions, for the backup before an upgrade: %w", err)
	}
	if err != nil {
		return nil //nolint:nilerr // the versions are unknown without the record, and regular backups exist anyway
	}
	was := record.Servers[n.instance]
	if sameVersions(was, n.runs) || was == (versions.Server{}) {
		return nil
	}
	for _, other := range record.Servers {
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
