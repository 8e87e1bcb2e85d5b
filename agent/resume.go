package agent

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/node"
	"rekindle/agent/node/service"
	"rekindle/agent/plan"
	"rekindle/internal/sleep"
)

// resumeAfter is how long a restarted agent's boot may keep etcd without backups. With less, more boots start those services twice.
const resumeAfter = 10 * time.Second

// resumeDataServices protects etcd's data while the boot of a restarted agent waits or fails. etcd and the API server go on accepting
// writes meanwhile, so the backups and the lifecycle service run with the settings of the last apply.
func (a *Agent) resumeDataServices(ctx context.Context) {
	n, err := a.ReadApplied()
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			a.Logger.Warn("etcd has no backups until this boot succeeds: follow it with `rekindle status`", "error", err)
		}
		return
	}

	for sleep.For(ctx, resumeAfter) == nil && !a.services.HeedsNotices.Load() {
		err = a.loader.Reconnect(ctx, n.Inputs)
		if err == nil && a.hasLeftForPool(ctx, n) {
			return
		}
		if err == nil {
			err = a.superviseResumed(n)
		}
		if err != nil && ctx.Err() == nil {
			a.Logger.Warn("the backups of etcd cannot resume yet: keep this instance, and mend what `rekindle status` names", "error", err)
		}
	}
}

// hasLeftForPool reports whether the boot only waits in a warm pool, where no member takes writes.
func (a *Agent) hasLeftForPool(ctx context.Context, n *node.Node) bool {
	serves := func(member plan.Etcd) bool { return etcd.Healthy(ctx, member) == nil }
	return a.inWarmPool(ctx, n, true) && !slices.ContainsFunc(n.Want.Etcd, serves)
}

// superviseResumed starts the services that protect etcd's data, unless the boot has started them.
func (a *Agent) superviseResumed(n *node.Node) error {
	named := func(name string, s service.Service) service.Service {
		s.Name = name
		return s
	}
	return a.services.Resume(n, []service.Service{
		named(etcdServiceName, a.etcdService(n)),
		named(auditLogServiceName, a.auditLogService(n)),
		named(ownNodeServiceName, a.ownNodeService(n)), // the drain reads the Node from this service
		named(lifecycleServiceName, a.lifecycleService(n)),
	})
}
