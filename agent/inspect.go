package agent

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
)

// Inspection is a read-only view of a node.
type Inspection struct {
	*node.Base
	*node.Node
}

// Inspect loads the publication that the node runs, and makes its plan. It changes only the asset cache, which it reads the roles from.
func Inspect(ctx context.Context, options Options) (*Inspection, error) {
	return inspect(ctx, options, (*Agent).loadRunning)
}

// InspectNewest is Inspect for the newest publication, unless the node has gone back from it.
func InspectNewest(ctx context.Context, options Options) (*Inspection, error) {
	return inspect(ctx, options, (*Agent).loadNewest)
}

func inspect(ctx context.Context, options Options, load func(*Agent, context.Context) (*node.Node, error)) (*Inspection, error) {
	a := newAgent(options)
	n, err := load(a, ctx)
	if err == nil {
		n.Want, err = a.plan(ctx, n, nil)
	}
	return &Inspection{Base: a.Base, Node: n}, err
}

// Load is Inspect without the plan.
func Load(ctx context.Context, options Options) (*Inspection, error) {
	a := newAgent(options)
	n, err := a.loadRunning(ctx)
	return &Inspection{Base: a.Base, Node: n}, err
}

// observeTimeout bounds the wait for tags in Observe. It is short because a user is waiting.
const observeTimeout = 15 * time.Second

// Observe returns the facts that `rekindle facts` prints. If the store is unreadable, it continues without cluster.yaml.
func Observe(ctx context.Context, options Options) (facts.Facts, error) {
	a := newAgent(options)
	launch, err := a.readLaunchConfig(ctx)
	if err != nil {
		return facts.Facts{}, err
	}
	clients, err := a.connect(ctx, launch)
	if err != nil {
		return facts.Facts{}, err
	}
	cfg := launch.config
	if cluster, err := a.readStoreLayer(ctx, clients, launch); err != nil {
		a.Logger.Warn("continuing without the store's configuration", "error", err)
	} else if cfg, err = a.resolve(slices.Concat(launch.image, cluster, launch.userData)...); err != nil {
		return facts.Facts{}, err
	}
	cfg.Timeouts.Role = min(cfg.Timeouts.Role, observeTimeout)
	return a.Observer(launch.imds, clients, cfg).First(ctx, launch.metadata)
}

// readStoreLayer opens the store and returns its cluster.yaml, or gives up after observeTimeout.
func (a *Agent) readStoreLayer(ctx context.Context, clients *aws.Clients, launch launchConfig) ([]config.Layer, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	objects, err := a.openStore(ctx, clients, launch.config, "")
	if err != nil {
		return nil, err
	}
	return node.StoreLayer(ctx, objects)
}
