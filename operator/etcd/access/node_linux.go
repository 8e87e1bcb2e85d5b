package access

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/controlplane/kms"
	"rekindle/agent/discovery/finder"
	"rekindle/agent/etcd/member"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/load"
	"rekindle/agent/node"
)

// Loader returns a read-only loader of this node's inputs.
func (o Options) Loader() *load.Loader {
	return load.ReadOnly(node.New(o.Root, o.Version, nil, o.Logger, false))
}

// accessTimeout bounds loading the node's configuration. It is short because a user is waiting.
const accessTimeout = 30 * time.Second

// Node opens this node's store and finds its member of the given etcd cluster. It changes only the asset cache.
func Node(ctx context.Context, options Options, cluster string) (*Access, error) {
	loadCtx, cancel := context.WithTimeoutCause(ctx, accessTimeout,
		fmt.Errorf("not loaded within %s: give --store s3://BUCKET/PREFIX, or see what the node waits for: rekindle status", accessTimeout))
	defer cancel()
	loader := options.Loader()
	n, err := loader.Inspect(loadCtx)
	if err != nil {
		if loadCtx.Err() != nil && ctx.Err() == nil {
			err = fmt.Errorf("%w (%w)", context.Cause(loadCtx), err)
		}
		return nil, fmt.Errorf("this node's configuration: %w", err)
	}
	out := &Access{
		Place: n.Config.Store, Store: n.Records, Cluster: n.Config.Cluster, Instance: n.Facts.Instance.ID,
		Clients: func(context.Context) (*aws.Clients, error) { return n.Clients, nil }, ClockAhead: n.Clients.StoreClockAhead,
		Path: loader.Host.Path, Deltas: n.Config.Etcd.Backup.Deltas,
	}
	if out.Spool, err = loader.Host.Path(n.Config.Etcd.Backup.SpoolDir); err != nil {
		return nil, err
	}
	if _, serves := node.OwnServer(n.Want); serves {
		out.Decrypt = kms.NewPlugin(n.Clients.KMS(), "").DataKey
	}
	members := &member.Members{Base: loader.Base}
	for _, planned := range n.Want.Etcd {
		if planned.Name != cluster {
			continue
		}
		out.Member = &planned
		out.Dial = func(ctx context.Context, endpoints []peers.Endpoint) (*peers.Client, error) {
			return members.Dial(ctx, n.Facts.Instance.PrivateIPv4, planned, endpoints)
		}
	}
	return out, nil
}

// NodeConfig returns the configuration that this node runs, from all its layers.
func NodeConfig(ctx context.Context, options Options) (*config.Config, error) {
	loaded, err := options.Loader().Running(ctx)
	if err != nil {
		return nil, err
	}
	return &loaded.Config, nil
}

// NodeKeys reads the keys as this node's agent does, but never creates any. It returns store.ErrAbsent if the store has none.
func NodeKeys(ctx context.Context, options Options) (*Keys, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, accessTimeout,
		fmt.Errorf("not loaded within %s: see what the node waits for: rekindle status", accessTimeout))
	defer cancel()
	loader := options.Loader()
	loaded, err := loader.Running(ctx)
	if err != nil {
		return nil, fmt.Errorf("this node's configuration: %w", cmp.Or(context.Cause(ctx), err))
	}
	k := &Keys{Place: loaded.Config.Store, Store: loaded.Records}
	if ref := loaded.Config.Discovery.Gossip.Keyring; ref != "" {
		k.Place, k.External = string(ref), true
	}
	k.Ring, k.Version, err = finder.ReadKeys(ctx, loader.Base, loaded.Cloud(), loaded.Config.Discovery)
	return k, err
}
