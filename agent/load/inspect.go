package load

import (
	"context"
	"slices"

	"rekindle/agent/facts"
	"rekindle/agent/node"
)

// Running loads the publication that the node runs, or the newest if the node runs none. It makes no plan.
func (l *Loader) Running(ctx context.Context) (*node.Node, error) {
	return l.Publication(ctx, l.Rollouts.Follower.Accepted())
}

// Inspect loads the publication that the node runs, and makes its plan.
func (l *Loader) Inspect(ctx context.Context) (*node.Node, error) {
	n, err := l.Running(ctx)
	if err == nil {
		n.Want, err = l.Plan(ctx, n, nil)
	}
	return n, err
}

// InspectNewest is Inspect for the newest publication, unless the node has gone back from it.
func (l *Loader) InspectNewest(ctx context.Context) (*node.Node, error) {
	o, err := l.findStore(ctx)
	if err != nil {
		return nil, err
	}
	n, err := l.loadNewest(ctx, o)
	if err == nil {
		n.Want, err = l.Plan(ctx, n, nil)
	}
	return n, err
}

// Facts returns the facts that `rekindle facts` prints. If the store is unreadable, it continues without cluster.yaml.
func (l *Loader) Facts(ctx context.Context) (facts.Facts, error) {
	launch, err := l.readLaunchConfig(ctx)
	if err != nil {
		return facts.Facts{}, err
	}
	clients, err := l.connect(ctx, launch)
	if err != nil {
		return facts.Facts{}, err
	}
	cfg := launch.config
	if cluster, err := l.readStoreLayer(ctx, clients, launch); err != nil {
		l.Logger.Warn("continuing without the store's configuration", "error", err)
	} else if cfg, err = l.resolve(slices.Concat(launch.image, cluster, launch.userData)...); err != nil {
		return facts.Facts{}, err
	}
	cfg.Timeouts.Role = min(cfg.Timeouts.Role, quickReadTimeout)
	return l.Observer(launch.imds, clients, cfg).First(ctx, launch.metadata)
}
