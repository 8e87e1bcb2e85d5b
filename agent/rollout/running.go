package rollout

import (
	"context"
	"errors"

	"rekindle/agent/aws"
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

// mark records what this node is restarting; "" means healthy. A node without write permission restarts anyway.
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
