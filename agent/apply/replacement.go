package apply

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
	"rekindle/roles"
)

// manifestsDir has the static pods, which stop without their files.
const manifestsDir = "/etc/kubernetes/manifests"

// isAdded reports whether the operator has added a file or an asset to what the built-in roles have. The agent's start reads none of
// theirs, and the cluster's programs cannot do without them.
func (a *pass) isAdded(p string) bool {
	isCert := slices.ContainsFunc(certFiles(a.plan), func(f certFile) bool { return f.path == p })
	isEtcd := slices.ContainsFunc(a.plan.Etcd, func(m plan.Etcd) bool { return m.ConfigPath == p })
	if isCert || isEtcd || within(p, []string{plan.ImagesDir, manifestsDir}) {
		return false
	}
	return !roles.BuiltinHas(p) && !roles.BuiltinHasAsset(p) && !plan.ConfiguresPulls(p)
}

// replacement is a path that an apply is about to write, or whose mode it changes.
type replacement struct {
	path         string
	added, drift bool
}

// keepBefore durably keeps the originals of some paths, and for each checkpoint what the added ones have now.
func (a *pass) keepBefore(ctx context.Context, changes ...replacement) error {
	if a.dry {
		return nil
	}

	for _, c := range changes {
		if err := a.checkReplaceable(c); err != nil {
			return err
		}
	}

	var added []string
	for _, c := range changes {
		if err := a.keepOriginal(ctx, c.path, c.added); err != nil {
			return withDenial(err, c.path)
		}
		if c.added && !c.drift {
			added = append(added, c.path)
		}
	}
	if err := a.originals.save(ctx); err != nil {
		return err
	}
	return a.extendCheckpoints(ctx, added)
}

// IsState reports whether a path belongs to etcd's data, or to what the agent needs for its way back.
func IsState(p string) bool {
	isPlanned := within(p, []string{plan.ImagesDir, "/var/lib/rekindle/pki"})
	isOwn := within(path.Dir(p), []string{"/var/lib/etcd", "/var/lib/rekindle", "/run/rekindle"})
	return isOwn && !isPlanned || strings.Contains(p, "/"+KeptDir+"/")
}

// checkReplaceable refuses to change etcd's data, or a file that changes while the node runs. Its original would be of no use later.
func (a *pass) checkReplaceable(r replacement) error {
	mayLive := r.added && !a.owned[r.path] && (IsState(r.path) || r.path == hostsPath)
	if !mayLive {
		return nil
	}

	is, err := a.Host.Stat(r.path)
	isOfMember := slices.ContainsFunc(a.plan.Etcd, func(m plan.Etcd) bool { return within(r.path, []string{m.DataDir}) })
	if err != nil || !isOfMember && (is.Kind == KindNone || is.Kind == KindDir) {
		return err
	}
	return reasons.Fail(reasons.PlanInvalid, "remove it from the publication", fmt.Errorf("%s: the agent or etcd manages this file", r.path))
}
