package rollout

import (
	"context"

	"rekindle/agent/health/readiness"
)

// Healthy checks the local components that other nodes depend on: the etcd members and the API server.
func (r *Coordinator) Healthy(ctx context.Context, n Local) error {
	return readiness.Serves(ctx, r.Base, n.want)
}
