package agent

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/rollout"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store/storekey"
)

// loadChosen loads the publication that this node is to boot. chosen says that an error may be that publication's.
func (a *Agent) loadChosen(ctx context.Context) (n *node.Node, chosen bool, err error) {
	a.stableUnknown, a.storeAnswered = nil, false
	o, err := a.findStore(ctx)
	if err != nil {
		return nil, false, err
	}
	if o.records.Store != nil {
		o.records.Prefetch(ctx, storekey.Network, storekey.Keyring, storekey.Seeds)
		if self, err := o.metadata.Instance(ctx); err == nil {
			a.bulletins.SetStore(o.records.Store, self.ID)
		}
	}
	if a.Once || o.records.Store == nil {
		n, err = a.loadNewestFrom(ctx, o)
		return n, false, err
	}

	o.records.Prefetch(ctx, storekey.Rollout, storekey.Running, storekey.Held)
	newest, errNewest := a.openStore(ctx, o.clients, o.config, "")
	if reason, _ := reasons.Of(errNewest); reasons.IsPermanent(errNewest) || reason == reasons.StoreUnreachable {
		return nil, false, errNewest
	}
	view, errView := rollout.ReadView(ctx, newest, o.records)
	a.storeAnswered = errNewest == nil && !view.Stale
	a.rollouts.NoteAddons(view.Record)
	if errView != nil && a.rollouts.Accepted() == "" && errNewest == nil && !view.Stale {
		return nil, false, reasons.Fail(reasons.StoreUnreachable, "", fmt.Errorf("the stable publication is unknown: %w", errView))
	}

	a.self.Pool, a.self.Arch = cmp.Or(a.self.Pool, o.config.Pool), runtime.GOARCH
	var with string
	err = a.rollouts.Follower.Boot(ctx, view, &a.self, func(id string) (rollout.Loaded, error) {
		with = id
		objects, err := newest, errNewest
		if id != "" && id != view.Newest.ID && (newest == nil || !newest.State().Unverified) {
			objects, err = a.openStore(ctx, o.clients, o.config, id)
			a.reportNewest(newest, errNewest)
		} else if err == nil && n != nil {
			objects, err = a.openStore(ctx, o.clients, o.config, id) // for the status
		}
		if err == nil {
			n, err = a.loadFrom(ctx, o, objects)
		}
		if err != nil {
			return rollout.Loaded{}, err
		}

		return rollout.Loaded{Publication: objects.Publication(), Config: &n.Config, Instance: n.Facts.Instance.ID,
			Server: holdsKeys(n.Role), NewestIsManual: objects != newest && a.isManual(ctx, o, newest)}, nil
	})
	isNew := a.rollouts.Accepted() == "" && !a.self.Running
	if isNew && with != "" && (n == nil || !sameWayOut(&n.Config, o.config)) {
		err = cmp.Or(a.checkBootEndpoints(ctx, o, with, n), err)
	}
	if err != nil {
		return nil, true, err
	}

	if n.Config.Store == o.config.Store { // a store that the cluster has left may never answer
		a.stableUnknown = errView
	}
	return n, true, nil
}

// isManual reports whether a publication, which may be nil, sets rollout.mode to restart for this node.
func (a *Agent) isManual(ctx context.Context, o origin, objects *assets.Store) bool {
	if objects == nil || objects.State().Stale != "" || a.self.Running {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	cluster, err := node.StoreLayer(ctx, objects)
	result := config.Resolve(slices.Concat(o.image, cluster, o.userData)...)
	return err == nil && result.Problems.Err() == nil && result.Config.Rollout.Mode != config.RolloutAuto
}

// configOf returns this node's configuration in a publication, or nil if that cannot be read. It leaves the status alone.
func (a *Agent) configOf(ctx context.Context, o origin, id string) *config.Config {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	objects, err := newAgent(a.options).openStore(ctx, o.clients, o.config, id)
	if err != nil {
		return nil
	}
	cluster, err := node.StoreLayer(ctx, objects)
	if err != nil {
		return nil
	}
	return config.ResolveFor(a.self.Role, slices.Concat(o.image, cluster, o.userData)...).Config
}

// reportNewest warns about the newest manifest, for a node that boots another one.
func (a *Agent) reportNewest(newest *assets.Store, err error) {
	if err != nil {
		a.Recorder.SetWarnings(reasons.ManifestStale, "run `rekindle publish` again", "the newest manifest is unusable: "+reasons.Message(err))
	} else if stale := newest.State().Stale; stale != "" {
		a.Recorder.SetWarnings(reasons.ManifestStale, "", stale)
	}
}

// loadRunning loads the publication that the node runs, or the newest if it runs none.
func (a *Agent) loadRunning(ctx context.Context) (*node.Node, error) {
	return a.load(ctx, a.rollouts.Accepted())
}

// loadNewest loads the newest publication, unless the node has gone back from it.
func (a *Agent) loadNewest(ctx context.Context) (*node.Node, error) {
	o, err := a.findStore(ctx)
	if err != nil {
		return nil, err
	}
	return a.loadNewestFrom(ctx, o)
}

func (a *Agent) loadNewestFrom(ctx context.Context, o origin) (*node.Node, error) {
	objects, err := a.openStore(ctx, o.clients, o.config, "")
	if err != nil {
		return nil, err
	}
	if runs := a.rollouts.Accepted(); runs != "" && a.rollouts.Refuses(objects.Publication().ID) {
		if objects, err = a.openStore(ctx, o.clients, o.config, runs); err != nil {
			return nil, err
		}
	}
	return a.loadFrom(ctx, o, objects)
}
