package agent

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/ssm"

	"rekindle/agent/apply"
	"rekindle/agent/apply/refs"
	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/config"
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
	"rekindle/internal/egress"
	"rekindle/internal/fips"
	"rekindle/roles"
)

// origin is what a node needs to read its store.
type origin struct {
	launchConfig
	clients *aws.Clients
	records *store.Prefetcher // its Store is nil if the launch configuration names none that can keep records
}

// clientsFor returns the clients that take a publication's proxy to everything but the store.
func (o origin) clientsFor(cfg *config.Config) *aws.Clients {
	return o.clients.Through(node.RouteOf(cfg), o.config.AWS.Region)
}

// findStore follows the sources that lead to the store: the image's configuration locates IMDS, IMDS provides the region and user-data,
// and user-data names the store.
func (a *Agent) findStore(ctx context.Context) (o origin, err error) {
	if o.launchConfig, err = a.readLaunchConfig(ctx); err != nil {
		return o, reasons.FromLaunch(err)
	}
	if o.clients, err = a.connect(ctx, o.launchConfig); err != nil {
		return o, err
	}
	o.records = new(store.Prefetcher)
	o.records.Store, _ = node.OpenRecords(o.config.Store, o.clients.S3(o.config.AWS.Region), o.config) // loadFrom reports the error
	return o, nil
}

// load reads the inputs of the publication with this ID, or of the newest if id is "". It changes only the cache.
func (a *Agent) load(ctx context.Context, id string) (*node.Node, error) {
	o, err := a.findStore(ctx)
	if err != nil {
		return nil, err
	}
	objects, err := a.openStore(ctx, o.clients, o.config, id)
	if err != nil {
		return nil, err
	}
	return a.loadFrom(ctx, o, objects)
}

// loadFrom reads a publication's configuration and role, and the facts.
func (a *Agent) loadFrom(ctx context.Context, o origin, objects *assets.Store) (*node.Node, error) {
	unreadable := func(err error) error {
		self, _ := o.metadata.Instance(ctx) // without it the message names no AMI
		return a.blameOlderAgent(err, objects, self.ImageID)
	}

	in := &node.Inputs{StoreRoute: o.route(), Objects: objects}
	cluster, err := node.StoreLayer(ctx, objects)
	if err != nil {
		return nil, err
	}
	layers := slices.Concat(o.image, cluster, o.userData)
	cfg, err := a.resolve(layers...)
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

	in.Observer = a.Observer(o.imds, in.Clients, cfg)
	if in.Facts, err = in.First(ctx, o.metadata); err != nil {
		return nil, err
	}
	if role := in.Facts.Tags.Role; role != "" && role != cfg.Role {
		if cfg, err = a.resolveFor(role, layers...); err != nil {
			return nil, unreadable(err)
		}
		in.Clients = o.clientsFor(cfg)
	}
	if cfg.FIPS != o.config.FIPS {
		return a.loadWithFIPS(ctx, o, objects, cfg.FIPS)
	}
	if in.Config, err = node.ResolveConfig(*cfg, in.Facts); err != nil {
		return nil, err
	}
	if err := a.reportProblems(node.Overlaps(&in.Config, in.Facts)); err != nil {
		return nil, err
	}
	if tagged := in.Facts.Tags.All[facts.TagPool]; tagged != "" && tagged != in.Config.Pool {
		a.Recorder.Warn(reasons.ConfigWarning, "give both the same value, or the node proves publications for the wrong pool",
			fmt.Sprintf("the tag %s is %q, and `pool` is %q", facts.TagPool, tagged, in.Config.Pool))
	}
	a.warnOfFIPS(in)
	a.reportIdentity(in)

	if in.Role, err = a.loadRole(ctx, in.Objects, in.Config.Role); err != nil {
		return nil, unreadable(err)
	}
	records.Prefetch(ctx, append(recordKeys(in), storekey.Running)...) // the plan needs the current running versions
	if err := a.resolveNetworkMode(ctx, in); err != nil {
		return nil, err
	}
	return &node.Node{Inputs: in}, a.buildEngine(in)
}

// launchConfig is what the agent knows before it opens the store.
type launchConfig struct {
	config          *config.Config
	image, userData []config.Layer // the lowest and highest layers; the store's cluster.yaml goes between them
	imds            *aws.IMDS
	metadata        *facts.Metadata
	savedRoute      *egress.Route // set if config is that of the last apply, which includes cluster.yaml
}

// route returns the way to the store.
func (l launchConfig) route() egress.Route {
	if l.savedRoute != nil {
		return *l.savedRoute
	}
	return node.RouteOf(l.config)
}

// readLaunchConfig reads the image's configuration and user-data. On error it still returns the readable part.
func (a *Agent) readLaunchConfig(ctx context.Context) (launch launchConfig, err error) {
	if launch.image, err = a.imageLayers(); err != nil {
		return launch, err
	}
	launch.config, err = a.resolve(launch.image...)
	launch.imds = aws.NewIMDS(aws.IMDSOptions{Endpoint: launch.config.AWS.Endpoints["imds"], Timeout: launch.config.Timeouts.Metadata, Logger: a.Logger})
	launch.metadata = facts.NewMetadata(launch.imds)
	if err != nil {
		return launch, err
	}
	if launch.userData, err = a.userData(ctx, launch.metadata, launch.config.Timeouts.Role); err != nil {
		launch.config = config.Resolve(slices.Concat(launch.image, launch.userData)...).Readable
		return launch, err
	}
	launch.config, err = a.resolve(slices.Concat(launch.image, launch.userData)...)
	return launch, err
}

// connect determines the node's region and creates AWS clients for it.
func (a *Agent) connect(ctx context.Context, launch launchConfig) (_ *aws.Clients, err error) {
	ctx, span := progress.Step(ctx, "imds: identity")
	defer func() { span.Done(err) }()
	self, err := launch.metadata.Instance(ctx)
	if err != nil {
		return nil, err
	}
	cfg := launch.config
	if cfg.FIPS {
		fips.Select()
	}
	return aws.New(ctx, aws.Options{Region: self.Region, Partition: self.Partition, DNSSuffix: self.DNSSuffix,
		Endpoints: cfg.AWS.Endpoints, PathStyle: cfg.AWS.PathStyle, FIPS: cfg.FIPS, IMDS: launch.imds, Logger: a.Logger,
		Route: launch.route(), UserAgent: "rekindle/" + a.Version})
}

// openStore opens the publication with this ID in the store and its mirrors, or the newest if id is "".
func (a *Agent) openStore(ctx context.Context, clients *aws.Clients, cfg *config.Config, id string) (_ *assets.Store, err error) {
	ctx, span := progress.Step(ctx, "store")
	defer func() { span.Done(err) }()
	options, err := a.StoreOptions(clients, cfg, node.CacheDir)
	if err != nil {
		return nil, reasons.FromLaunch(err) // publishing to the store cannot fix the store's location
	}
	options.SyncLater, options.Publication = true, id
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeouts.Assets)
	defer cancel()
	objects, err := assets.Open(ctx, options)
	if err != nil {
		return nil, err
	}
	a.reportAssets(objects, options.Sources)
	return objects, nil
}

// loadRole loads the role and applies the store's overlay.
func (a *Agent) loadRole(ctx context.Context, objects *assets.Store, name string) (role roles.Role, err error) {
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

// buildEngine creates the apply engine and the etcd reconciler.
func (a *Agent) buildEngine(in *node.Inputs) (err error) {
	if in.StatePath, err = a.Host.Path(node.StateDir); err != nil {
		return err
	}
	in.Engine = &apply.Engine{
		Host: kubelet.Parking{Host: a.Host}, Units: a.Units,
		Assets: &node.Assets{Store: in.Objects}, Etcd: member.Preparer{Reconciler: a.members.Reconciler(in)},
		Secrets: &refs.Reader{Records: in.Records, S3: func() *s3.Client { return in.Clients.S3(in.Config.AWS.Region) },
			Parameter: func(ctx context.Context, input *ssm.GetParameterInput, options ...func(*ssm.Options)) (*ssm.GetParameterOutput, error) {
				return in.Clients.SSM().GetParameter(ctx, input, options...)
			}, Path: a.Host.Path},
		Unpack: func(ctx context.Context, archive, dir string) error {
			return assets.Unpack(ctx, archive, dir, assets.Limits{})
		},
		Timeouts: in.Config.Timeouts, Logger: a.Logger, Checkpoints: true,
	}
	in.Engine.Certs = certs.New(a.Base, in)
	return nil
}

// plan makes the node's plan from its current facts, and notes its versions in n. Only admit writes to the store.
func (a *Agent) plan(ctx context.Context, n *node.Node, admit rollout.Admit) (_ *plan.Plan, err error) {
	_, span := progress.Step(ctx, "plan")
	defer func() { span.Done(err) }()
	want, err := n.Plan(n.Config)
	if err != nil {
		return nil, a.blameOlderAgent(err, n.Objects, n.Facts.Instance.ImageID)
	}

	proposal := rollout.Proposal{Instance: n.Facts.Instance.ID, Config: n.Config, Want: want, Replan: n.Plan,
		Objects: n.Objects, Records: n.Records, Clients: n.Clients}
	allowed, err := a.rollouts.Allowed(ctx, proposal, admit)
	if err != nil {
		return nil, err
	}
	n.Runs, n.Live, n.Version, n.Services = allowed.Runs, allowed.Live, allowed.Version, allowed.Services
	n.RunsUnknown = allowed.RunsUnknown
	a.Recorder.SetWarnings(reasons.PlanWarning, "", allowed.Want.Warnings...)
	return allowed.Want, nil
}
