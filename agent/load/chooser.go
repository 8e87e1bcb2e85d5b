package load

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store/storekey"
)

// Chooser loads the publication that a boot takes. One Chooser serves all attempts of a boot.
type Chooser struct {
	*Loader
	Bulletins *bulletin.Poster // gets the store as early as possible
	Self      choice.Node      // what the attempts have learned about the node
}

// Choice is what one boot attempt has loaded.
type Choice struct {
	Node          *node.Node
	Chosen        bool // the attempt has got as far as a publication, which may be the cause of an error
	StoreAnswered bool // the attempt has read the newest manifest

	stableUnknown error // why the attempt has chosen without the roll-out record
}

// Choose loads the publication that this node is to boot. With an error, only Choice.Chosen is valid.
func (c *Chooser) Choose(ctx context.Context) (chosen Choice, err error) {
	o, err := c.findStore(ctx)
	if err != nil {
		return chosen, err
	}
	if o.records.Store != nil {
		o.records.Prefetch(ctx, storekey.Network, storekey.Keyring, storekey.Seeds)
		if self, err := o.metadata.Instance(ctx); err == nil {
			c.Bulletins.SetStore(o.records.Store, self.ID)
		}
	}
	if c.Once || o.records.Store == nil {
		chosen.Node, err = c.loadNewest(ctx, o)
		return chosen, err
	}

	o.records.Prefetch(ctx, storekey.Rollout, storekey.Running, storekey.Held)
	newest, errNewest := c.openStore(ctx, o.clients, o.config, "")
	if reason, _ := reasons.Of(errNewest); reasons.IsPermanent(errNewest) || reason == reasons.StoreUnreachable {
		return chosen, errNewest
	}
	view, errView := record.ReadView(ctx, newest, o.records)
	chosen.StoreAnswered = errNewest == nil && !view.Stale
	c.Rollouts.NoteAddons(view.Record)
	if errView != nil && c.Rollouts.Follower.Accepted() == "" && chosen.StoreAnswered {
		return chosen, reasons.Fail(reasons.StoreUnreachable, "", fmt.Errorf("the stable publication is unknown: %w", errView))
	}

	c.Self.Pool, c.Self.Arch = cmp.Or(c.Self.Pool, o.config.Pool), runtime.GOARCH
	chosen.Chosen = true
	var n *node.Node
	var with string
	err = c.Rollouts.Follower.Boot(ctx, view, &c.Self, func(id string) (follower.Loaded, error) {
		with = id
		objects, err := newest, errNewest
		hasManifests := newest == nil || !newest.State().Unverified
		if id != "" && id != view.Newest.ID && hasManifests {
			objects, err = c.openStore(ctx, o.clients, o.config, id)
			c.reportNewest(newest, errNewest)
		} else if err == nil && n != nil {
			objects, err = c.openStore(ctx, o.clients, o.config, id) // for the status
		}
		if err == nil {
			n, err = c.loadFrom(ctx, o, objects)
		}
		if err != nil {
			return follower.Loaded{}, err
		}

		return follower.Loaded{Publication: objects.Publication(), Config: &n.Config, Instance: n.Facts.Instance.ID,
			Server: HoldsKeys(n.Role), NewestIsManual: objects != newest && c.isManual(ctx, o, newest)}, nil
	})
	isNew := c.Rollouts.Follower.Accepted() == "" && !c.Self.Running
	mayBeCutOff := n == nil || !sameEndpoints(&n.Config, o.config)
	if isNew && with != "" && mayBeCutOff {
		err = cmp.Or(c.checkBootEndpoints(ctx, o, with, n), err)
	}
	if err != nil {
		return chosen, err
	}

	if n.Config.Store == o.config.Store { // a store that the cluster has left may never answer
		chosen.stableUnknown = errView
	}
	chosen.Node = n
	return chosen, nil
}

// isManual reports whether a publication, which may be nil, sets rollout.mode to restart for this node.
func (c *Chooser) isManual(ctx context.Context, o origin, objects *assets.Store) bool {
	if objects == nil || objects.State().Stale != "" || c.Self.Running {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, quickReadTimeout)
	defer cancel()
	cluster, err := node.StoreLayer(ctx, objects)
	result := config.Resolve(slices.Concat(o.image, cluster, o.userData)...)
	return err == nil && result.Problems.Err() == nil && result.Config.Rollout.Mode != config.RolloutAuto
}

// loadNewest loads the newest publication, unless the node has gone back from it.
func (l *Loader) loadNewest(ctx context.Context, o origin) (*node.Node, error) {
	objects, err := l.openStore(ctx, o.clients, o.config, "")
	if err != nil {
		return nil, err
	}
	if runs := l.Rollouts.Follower.Accepted(); runs != "" && l.Rollouts.Follower.Refuses(objects.Publication().ID) {
		if objects, err = l.openStore(ctx, o.clients, o.config, runs); err != nil {
			return nil, err
		}
	}
	return l.loadFrom(ctx, o, objects)
}

// configOf returns a role's configuration in a publication, or nil if it is unreadable. The status stays as it is.
func (l *Loader) configOf(ctx context.Context, o origin, id, role string) *config.Config {
	ctx, cancel := context.WithTimeout(ctx, quickReadTimeout)
	defer cancel()
	objects, err := l.Detached().openStore(ctx, o.clients, o.config, id)
	if err != nil {
		return nil
	}
	cluster, err := node.StoreLayer(ctx, objects)
	if err != nil {
		return nil
	}
	return config.ResolveFor(role, slices.Concat(o.image, cluster, o.userData)...).Config
}

// CheckRecordsRead fails if an outage has hidden a record from a new server. The server would boot on a guess, and then record that guess
// for the whole cluster. It needs the store for its keys anyway. The node must have its plan.
func (c Choice) CheckRecordsRead(h *host.Host) error {
	n := c.Node
	signs := func(authority plan.Authority) bool { return authority.Key != "" }
	isOnDisk := func(authority plan.Authority) bool {
		entry, err := h.Stat(authority.Path)
		return err == nil && entry.Kind == apply.KindFile
	}
	if !slices.ContainsFunc(n.Want.Authorities, signs) || slices.ContainsFunc(n.Want.Authorities, isOnDisk) {
		return nil
	}

	switch {
	case record.IsOutage(c.stableUnknown):
		return reasons.Fail(reasons.StoreUnreachable, "", fmt.Errorf("the stable publication is unknown: %w", c.stableUnknown))
	case record.IsOutage(n.RunsUnknown):
		return reasons.Fail(reasons.StoreUnreachable, "", fmt.Errorf("what the cluster runs is unknown: %w", n.RunsUnknown))
	case record.IsOutage(n.NetworkUnknown):
		return reasons.Fail(reasons.StoreUnreachable, "", fmt.Errorf("the pod network's owner is unknown: %w", n.NetworkUnknown))
	}
	return nil
}
