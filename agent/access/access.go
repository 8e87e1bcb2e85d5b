// Package access gives commands access to a cluster's store, and to this node's etcd members and gossip keys.
package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"rekindle/agent"
	"rekindle/agent/aws"
	"rekindle/agent/discovery/finder"
	"rekindle/agent/discovery/gossip"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/member"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/host"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// Access is what an etcd command can reach: the cluster's store from anywhere, and the local member on a node that runs one.
type Access struct {
	Place    string // the store
	Store    store.Store
	Cluster  string // the Kubernetes cluster's name; empty if unknown
	Instance string // this node's; empty elsewhere
	// Instances queries EC2 for the state of each instance.
	Instances func(ctx context.Context, ids []string) (map[string]string, error)

	Member *plan.Etcd // this node's member; nil if it has none
	Spool  string     // the directory for temporary snapshots; empty when not on a node
	// Dial connects to members with this node's certificates. It is nil if Member is nil.
	Dial func(ctx context.Context, endpoints []peers.Endpoint) (*peers.Client, error)
	// Path maps a path in the plan to the real filesystem.
	Path func(path string) (string, error)
}

// Remote describes how to reach a store from outside a node.
type Remote struct {
	Store, Region, Endpoint string
	PathStyle               bool
}

// AWS returns the options for AWS clients, which use whatever credentials the SDK finds.
func (at Remote) AWS(options agent.Options) aws.Options {
	o := aws.Options{Region: at.Region, PathStyle: at.PathStyle, Logger: options.Logger, UserAgent: "rekindle/" + options.Version}
	if at.Endpoint != "" {
		o.Endpoints = map[string]string{"s3": at.Endpoint}
	}
	return o
}

// ErrNoStore means that the given location is not a valid store URL.
var ErrNoStore = errors.New("store")

// Open opens the store. For a store in S3 it also returns the AWS clients.
func (at Remote) Open(ctx context.Context, options aws.Options, s3 ...store.S3Option) (store.Store, *aws.Clients, error) {
	if dir, ok := strings.CutPrefix(at.Store, "dir://"); ok && strings.HasPrefix(dir, "/") {
		return store.NewDir(dir), nil, nil
	}
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(at.Store, "s3://"), "/")
	if !strings.HasPrefix(at.Store, "s3://") || bucket == "" {
		return nil, nil, fmt.Errorf("%w %q: use s3://BUCKET/PREFIX or dir:///PATH", ErrNoStore, at.Store)
	}
	clients, err := aws.New(ctx, options)
	if err != nil {
		return nil, nil, err
	}
	return store.NewS3(clients.S3(""), bucket, prefix, s3...), clients, nil
}

// AtStore accesses a cluster through its store alone.
func AtStore(ctx context.Context, options agent.Options, at Remote) (*Access, error) {
	opened, clients, err := at.Open(ctx, at.AWS(options))
	if err != nil {
		return nil, err
	}
	return &Access{Place: at.Store, Store: opened, Path: host.New(options.Root).Path,
		Instances: func(ctx context.Context, ids []string) (map[string]string, error) {
			if clients == nil { // created on demand, so only callers that need EC2 see its errors
				if clients, err = aws.New(ctx, at.AWS(options)); err != nil {
					return nil, err
				}
			}
			return ec2States(clients)(ctx, ids)
		}}, nil
}

func ec2States(clients *aws.Clients) func(context.Context, []string) (map[string]string, error) {
	return (&etcd.InstanceStates{Describe: clients.DescribeInstances}).States
}

// accessTimeout bounds loading the node's configuration. It is short because a user is waiting.
const accessTimeout = 30 * time.Second

// Node opens this node's store and finds its member of the given etcd cluster. It changes only the asset cache.
func Node(ctx context.Context, options agent.Options, cluster string) (*Access, error) {
	loadCtx, cancel := context.WithTimeoutCause(ctx, accessTimeout,
		fmt.Errorf("not loaded within %s: give --store s3://BUCKET/PREFIX, or see what the node waits for: rekindle status", accessTimeout))
	defer cancel()
	loaded, err := agent.Inspect(loadCtx, options)
	if err != nil {
		if loadCtx.Err() != nil && ctx.Err() == nil {
			err = fmt.Errorf("%w (%w)", context.Cause(loadCtx), err)
		}
		return nil, fmt.Errorf("this node's configuration: %w", err)
	}
	n := loaded.Node
	out := &Access{
		Place: n.Config.Store, Store: n.Records, Cluster: n.Config.Cluster, Instance: n.Facts.Instance.ID,
		Instances: ec2States(n.Clients), Path: loaded.Host.Path,
	}
	if out.Spool, err = loaded.Host.Path(n.Config.Etcd.Backup.SpoolDir); err != nil {
		return nil, err
	}
	members := &member.Members{Base: loaded.Base}
	for _, planned := range n.Want.Etcd {
		if planned.Name != cluster {
			continue
		}
		out.Member = &planned
		out.Dial = func(ctx context.Context, endpoints []peers.Endpoint) (*peers.Client, error) {
			return members.Dial(ctx, n.Inputs, planned, endpoints)
		}
	}
	return out, nil
}

// Keys are a cluster's gossip keys, as its nodes read them.
type Keys struct {
	Place    string // the store, or the reference that discovery.gossip.keyring names
	External bool   // Place is such a reference, which only the operator writes to
	Store    store.Store
	Ring     gossip.Keyring
	Version  store.Version
}

// NodeKeys reads the keys as this node's agent does, but never creates any. It returns store.ErrAbsent if the store has none.
func NodeKeys(ctx context.Context, options agent.Options) (*Keys, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, accessTimeout,
		fmt.Errorf("not loaded within %s: see what the node waits for: rekindle status", accessTimeout))
	defer cancel()
	loaded, err := agent.Load(ctx, options)
	if err != nil {
		return nil, fmt.Errorf("this node's configuration: %w", cmp.Or(context.Cause(ctx), err))
	}
	k := &Keys{Place: loaded.Config.Store, Store: loaded.Records}
	if ref := loaded.Config.Discovery.Gossip.Keyring; ref != "" {
		k.Place, k.External = string(ref), true
	}
	k.Ring, k.Version, err = finder.ReadKeys(ctx, loaded.Base, loaded.Node)
	return k, err
}
