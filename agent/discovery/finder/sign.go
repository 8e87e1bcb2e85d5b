package finder

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"rekindle/agent/discovery/grant"
	"rekindle/agent/pki"
)

// signs reports whether this node issues grants: it is a master, and has the key of the Kubernetes authority.
func (f *finder) signs() bool {
	return f.settings.Authority.Key != "" && f.own.API != ""
}

// signLoop issues the grants that are due, whenever the entitlements, the peers or the plan's files have changed, until ctx ends.
func (f *finder) signLoop(ctx context.Context) {
	for logged := ""; ; {
		entitlements, entitlementsChanged, _ := f.Entitlements.Get()
		_, published, _ := f.Others.Get()
		_, applied, _ := f.Applied.Get()

		v := f.look()
		own := grant.Grant{Kind: grant.Server, Instance: f.own.Instance, Addresses: f.own.Addresses, APIPort: f.own.APIPort, Etcd: f.own.Etcd != ""}
		err := f.issue(append(v.evidence.Due(entitlements, v.claims), own))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && err.Error() != logged { // the key is missing early in the first boot
			logged = err.Error()
			f.Logger.Warn("cannot sign grants", "error", err)
		}

		select {
		case <-ctx.Done():
			return
		case <-entitlementsChanged:
		case <-published:
		case <-applied:
		}
	}
}

// issue signs those of the grants that the book lacks. It reads the key each time, to follow a rotation.
func (f *finder) issue(wanted []grant.Grant) error {
	files := f.settings.Authority
	certificates, err := f.Host.Read(files.Path)
	if err != nil {
		return err
	}
	key, err := f.Host.Read(files.Key)
	if err != nil {
		return err
	}
	authority, err := pki.Parse(files.Name, certificates, key)
	if err != nil {
		return err
	}

	issued, err := f.book.Issue(authority, wanted...)
	for _, g := range issued {
		f.Logger.Info("signed a grant", "instance", g.Instance, "server", g.Kind == grant.Server,
			"pods", slices.Concat(g.Pods, g.Prefixes), "revoked", g.Revoked)
	}
	return err
}

// revoke ends the grants of terminated instances. It finds those that never had a Node, or lost it while they ran.
func (f *finder) revoke(terminated map[string]bool) error {
	due := f.evidence().Revocations(func(instance string) bool { return terminated[instance] })
	if len(due) == 0 || !f.signs() {
		return nil
	}
	return f.issue(due)
}

// maxSilentHolders keeps a query within the 200 values of one EC2 filter.
const maxSilentHolders = 100

// silentHolders returns instances that have a grant and may be terminated: servers, and other nodes that gossip does not hear. If they
// are too many, each call goes on where the last one ended, because stopped instances stay silent and keep their grants.
func (f *finder) silentHolders() (instances []string) {
	v := f.look()
	heard := v.heard()
	var others []string // sorted, as the grants are
	for _, g := range v.evidence.Grants {
		switch {
		case g.Revoked:
		case g.Kind == grant.Server:
			instances = append(instances, g.Instance)
		case !heard[g.Instance]:
			others = append(others, g.Instance)
		}
	}

	next, _ := slices.BinarySearch(others, f.sweepFrom)
	instances = slices.Concat(instances, others[next:], others[:next])
	if len(instances) <= maxSilentHolders {
		return instances
	}
	f.sweepFrom = instances[maxSilentHolders]
	return instances[:maxSilentHolders]
}

// heard returns the instances that are alive as far as gossip knows.
func (v view) heard() map[string]bool {
	heard := map[string]bool{}
	for _, p := range v.claims {
		heard[p.Instance] = p.IsLive()
	}
	return heard
}
