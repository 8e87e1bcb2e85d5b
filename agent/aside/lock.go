package aside

import (
	"context"
	"path"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/kubelet"
	"rekindle/agent/plan"
)

// Lock is a restart lock whose holder steps aside before it restarts etcd or the API server.
type Lock struct {
	apply.RestartLock
	Members []plan.Etcd
	Step    func(context.Context, Work) (back func())
}

// Take implements apply.RestartLock.
func (l Lock) Take(ctx context.Context, what []string) (func(context.Context, error) error, error) {
	done, err := l.RestartLock.Take(ctx, what)
	work, needed := For(l.Members, what)
	if err != nil || !needed {
		return done, err
	}

	back := l.Step(ctx, work)
	return func(ctx context.Context, failed error) error {
		back()
		return done(ctx, failed)
	}, nil
}

// For returns the work of restarting these units and manifests, and whether a master steps aside for it.
func For(members []plan.Etcd, what []string) (work Work, needed bool) {
	var names []string
	for _, name := range what {
		isEtcd := slices.ContainsFunc(members, func(m plan.Etcd) bool { return name == m.Unit || name == kubelet.ManifestOf("etcd-"+m.Name) })
		if isEtcd || name == kubelet.ManifestOf(apiServer) {
			names = append(names, strings.TrimSuffix(path.Base(name), path.Ext(name)))
		}
		work.StopsEtcd = work.StopsEtcd || isEtcd
	}

	work.Why = "restart of " + strings.Join(names, ", ")
	return work, len(names) > 0
}
