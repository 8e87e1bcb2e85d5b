package load

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"rekindle/agent/apply"
	"rekindle/agent/apply/refs"
	"rekindle/agent/assets"
	"rekindle/agent/etcd/member"
	"rekindle/agent/facts"
	"rekindle/agent/join/certs"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/rollout"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/roles"
)

// Loader loads publications for one node. On the machine, a load changes only caches.
type Loader struct {
	*node.Base
	Members  *member.Members
	Rollouts *rollout.Coordinator
	MayWrite bool // a server may record the pod network's owner in the store
}

// ReadOnly returns a Loader for a command or a preview. It writes nothing to the store.
func ReadOnly(b *node.Base) *Loader {
	return &Loader{Base: b, Members: &member.Members{Base: b}, Rollouts: rollout.New(b, nil)}
}

// Detached returns a read-only Loader for the same machine. It shares no state with l, so its loads leave the status alone.
func (l *Loader) Detached() *Loader {
	return ReadOnly(node.New(l.Host.Root(), l.Version, l.Units, l.Logger, l.Once))
}

// Publication reads the inputs of the publication with this ID, or of the newest if id is "".
func (l *Loader) Publication(ctx context.Context, id string) (*node.Node, error) {
	o, err := l.findStore(ctx)
	if err != nil {
		return nil, err
	}
	objects, err := l.openStore(ctx, o.clients, o.config, id)
	if err != nil {
		return nil, err
	}
	return l.loadFrom(ctx, o, objects)
}

// loadFrom reads a publication's configuration and role, and the facts.
func (l *Loader) loadFrom(ctx context.Context, o origin, objects *assets.Store) (*node.Node, error) {
	unreadable := func(err error) error {
		self, _ := o.metadata.Instance(ctx) // without it the message names no AMI
		return l.explainNewerFormat(err, objects, self.ImageID)
	}

	in := &node.Inputs{StoreRoute: o.route(), Objects: objects}
	cluster, err := node.StoreLayer(ctx, objects)
	if err != nil {
		return nil, err
	}
	layers := slices.Concat(o.image, cluster, o.userData)
	cfg, err := l.resolve(layers...)
	if err != nil {
		return nil, unreadable(err)
	}
	in.Clients = o.clientsFor(cfg)

	records := o.records
	if cfg.Store != o.config.Store {
		records = new(store.Prefetcher)
	}
	if records.Store, err = node.OpenRecords(cfg.Store, in.Clients.S3(cfg.AWS.Region), cfg); err != nil {
		return nil, err
	}
	in.Records = records

	in.Observer = l.Observer(o.imds, in.Clients, cfg)
	if in.Facts, err = in.First(ctx, o.metadata); err != nil {
		return nil, err
	}
	if role := in.Facts.Tags.Role; role != "" && role != cfg.Role {
		if cfg, err = l.resolveFor(role, layers...); err != nil {
			return nil, unreadable(err)
		}
		in.Clients = o.clientsFor(cfg)
	}
	if cfg.FIPS != o.config.FIPS {
		return l.loadWithFIPS(ctx, o, objects, cfg.FIPS)
	}
	if in.Config, err = node.ResolveConfig(*cfg, in.Facts); err != nil {
		return nil, err
	}
	if err := l.reportProblems(node.Overlaps(&in.Config, in.Facts)); err != nil {
		return nil, err
	}
	if tagged := in.Facts.Tags.All[facts.TagPool]; tagged != "" && tagged != in.Config.Pool {
		l.Recorder.Warn(reasons.ConfigWarning, "give both the same value, or the node proves publications for the wrong pool",
			fmt.Sprintf("the tag %s is %q, and `pool` is %q", facts.TagPool, tagged, in.Config.Pool))
	}
	l.warnOfFIPS(in)
	l.reportIdentity(in)

	if in.Role, err = l.loadRole(ctx, in.Objects, in.Config.Role); err != nil {
		return nil, unreadable(err)
	}
	in.Config.Kubernetes = plan.KubernetesFor(in.Role, in.Config.Kubernetes)
	records.Prefetch(ctx, append(recordKeys(in), storekey.Running)...) // the plan needs the current running versions
	if err := l.ResolveNetworkMode(ctx, in); err != nil {
		return nil, err
	}
	return &node.Node{Inputs: in}, l.buildEngine(in)
}

// loadRole loads the role and applies the store's overlay.
func (l *Loader) loadRole(ctx context.Context, objects *assets.Store, name string) (role roles.Role, err error) {
	ctx, span := progress.Step(ctx, "role")
	defer func() { span.Done(err) }()
	if err := objects.Prefetch(ctx, "roles"); err != nil {
		return role, err
	}
	if role, err = roles.Load(roles.Builtin(), objects.FS("roles"), name); err != nil {
		return role, reasons.Fail(reasons.PlanInvalid, "", err)
	}
	return role, nil
}

// recordKeys returns the store keys that the role needs: its CAs, the private keys of those it signs with, and the records of the etcd
// clusters that it may be a member of.
func recordKeys(in *node.Inputs) (keys []string) {
	for _, authority := range in.Role.Authorities {
		keys = append(keys, pki.BundleKey(authority.Name))
		if authority.Key == "" {
			continue
		}
		if keys = append(keys, storekey.Authority(authority.Name)); authority.Name == pki.Etcd {
			for _, cluster := range in.Config.Etcd.Clusters {
				keys = append(keys, storekey.Lineage(cluster))
			}
		}
	}
	return keys
}

// HoldsKeys reports whether a role has a CA's key. Such nodes are masters or run etcd, and may write to the store.
func HoldsKeys(role roles.Role) bool {
	return slices.ContainsFunc(role.Authorities, func(authority roles.Authority) bool { return authority.Key != "" })
}

// buildEngine creates the apply engine and the etcd reconciler.
func (l *Loader) buildEngine(in *node.Inputs) (err error) {
	if in.StatePath, err = l.Host.Path(node.StateDir); err != nil {
		return err
	}
	in.Engine = &apply.Engine{
		Host: kubelet.Parking{Host: l.Host}, Units: l.Units,
		Assets: &node.Assets{Store: in.Objects}, Etcd: member.Preparer{Reconciler: l.Members.Reconciler(in)},
		Secrets: &refs.Reader{Records: in.Records, S3: func() *s3.Client { return in.Clients.S3(in.Config.AWS.Region) },
			Parameter: func(ctx context.Context, input *ssm.GetParameterInput, options ...func(*ssm.Options)) (*ssm.GetParameterOutput, error) {
				return in.Clients.SSM().GetParameter(ctx, input, options...)
			}, Path: l.Host.Path},
		Unpack: func(ctx context.Context, archive, dir string) error {
			return assets.Unpack(ctx, archive, dir, assets.Limits{})
		},
		Timeouts: in.Config.Timeouts, Logger: l.Logger, Checkpoints: true,
	}
	in.Engine.Certs = certs.New(l.Base, in)
	return nil
}
