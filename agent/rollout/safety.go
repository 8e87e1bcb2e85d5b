package rollout

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/health/readiness"
	"rekindle/agent/versions"
)

// checkRestart returns an error if the cluster cannot tolerate a restart of this node's API server and etcd members now. This stops a
// setting that breaks them at the first node.
func (r *Coordinator) checkRestart(ctx context.Context, n Local) error {
	if err := r.checkRollout(ctx, n); err != nil {
		return err
	}
	return n.members().CheckQuorum(ctx)
}

// markTTL is how long a failed restart blocks other nodes. The mark of a replaced node is removed sooner.
const markTTL = 24 * time.Hour

// checkRollout returns an error if the rollout is halted: a server has been unhealthy since its restart. An unhealthy
// server is exempt, because it has nothing to lose and the change may fix it.
func (r *Coordinator) checkRollout(ctx context.Context, n Local) error {
	if r.Healthy(ctx, n) != nil {
		return nil
	}
	running, err := versions.Read(ctx, n.records)
	if err != nil && !aws.Denied(err) { // without read permission, rely on the quorum check alone
		return err
	}
	own := n.instance
	for _, id := range slices.Sorted(maps.Keys(running.Servers)) {
		if s := running.Servers[id]; id != own && s.Restarting != "" && time.Since(s.Seen) < markTTL {
			return fmt.Errorf("%s has restarted %s and is not healthy yet: if this persists, fix it, revert the change, or terminate it", id, s.Restarting)
		}
	}
	return nil
}

// MayRestart reports whether this server is healthy, and no other one is down since its restart.
func (r *Coordinator) MayRestart(ctx context.Context, n Local) bool {
	return r.Healthy(ctx, n) == nil && r.checkRollout(ctx, n) == nil
}

// Healthy checks the local components that other nodes depend on: the etcd members and the API server.
func (r *Coordinator) Healthy(ctx context.Context, n Local) error {
	return readiness.Serves(ctx, r.Base, n.want)
}
