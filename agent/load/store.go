package load

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/fips"
)

// origin is what a node needs to read its store.
type origin struct {
	launchConfig
	clients *aws.Clients
	records *store.Prefetcher // its Store is nil unless the launch configuration names a store that can keep records
}

// clientsFor returns the clients that take a publication's proxy to everything but the store.
func (o origin) clientsFor(cfg *config.Config) *aws.Clients {
	return o.clients.Through(node.RouteOf(cfg), o.config.AWS.Region)
}

// findStore follows the sources that lead to the store: the image's configuration locates IMDS, IMDS provides the region and user-data,
// and user-data names the store.
func (l *Loader) findStore(ctx context.Context) (o origin, err error) {
	if o.launchConfig, err = l.readLaunchConfig(ctx); err != nil {
		return o, reasons.FromLaunch(err)
	}
	if o.clients, err = l.connect(ctx, o.launchConfig); err != nil {
		return o, err
	}
	o.records = new(store.Prefetcher)
	o.records.Store, _ = node.OpenRecords(o.config.Store, o.clients.S3(o.config.AWS.Region), o.config) // loadFrom reports the error
	return o, nil
}

// connect determines the node's region and creates AWS clients for it.
func (l *Loader) connect(ctx context.Context, launch launchConfig) (_ *aws.Clients, err error) {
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
		Endpoints: cfg.AWS.Endpoints, PathStyle: cfg.AWS.PathStyle, FIPS: cfg.FIPS, IMDS: launch.imds, Logger: l.Logger,
		Route: launch.route(), UserAgent: "rekindle/" + l.Version})
}

// openStore opens the publication with this ID in the store and its mirrors, or the newest if id is "".
func (l *Loader) openStore(ctx context.Context, clients *aws.Clients, cfg *config.Config, id string) (_ *assets.Store, err error) {
	ctx, span := progress.Step(ctx, "store")
	defer func() { span.Done(err) }()
	options, err := l.StoreOptions(clients, cfg, node.CacheDir)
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
	l.reportAssets(objects, options.Sources)
	return objects, nil
}

// quickReadTimeout bounds a read that the caller can do without. It is short because a user or a boot is waiting.
const quickReadTimeout = 15 * time.Second

// readStoreLayer opens the store and returns its cluster.yaml, or gives up after quickReadTimeout.
func (l *Loader) readStoreLayer(ctx context.Context, clients *aws.Clients, launch launchConfig) ([]config.Layer, error) {
	ctx, cancel := context.WithTimeout(ctx, quickReadTimeout)
	defer cancel()
	objects, err := l.openStore(ctx, clients, launch.config, "")
	if err != nil {
		return nil, err
	}
	return node.StoreLayer(ctx, objects)
}

// CheckStore reads the store with n's settings. If that fails, no correction could reach a node that has these settings.
func (l *Loader) CheckStore(ctx context.Context, n *node.Node) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	objects, err := l.Detached().openStore(ctx, n.Clients, &n.Config, "")
	if err == nil && objects.State().Stale != "" {
		err = errors.New(objects.State().Stale)
	}
	if err == nil {
		_, err = record.ReadView(ctx, objects, n.Records)
	}
	return err
}

// Reconnect gives the inputs that an earlier agent has saved their access to AWS and to the store.
func (l *Loader) Reconnect(ctx context.Context, in *node.Inputs) (err error) {
	cfg := &in.Config
	imds := l.newIMDS(cfg)
	metadata := facts.NewMetadata(imds)
	self, err := metadata.Instance(ctx)
	if err != nil {
		return err
	}
	if self.ID != in.Facts.Instance.ID {
		return errors.New("the last apply was on the instance " + in.Facts.Instance.ID)
	}
	in.Facts.Instance = self

	if in.Clients, err = l.connect(ctx, launchConfig{config: cfg, imds: imds, metadata: metadata, savedRoute: &in.StoreRoute}); err != nil {
		return err
	}
	in.Clients = in.Clients.Through(node.RouteOf(cfg), cfg.AWS.Region)
	if in.Records, err = node.OpenRecords(cfg.Store, in.Clients.S3(cfg.AWS.Region), cfg); err != nil {
		return err
	}
	in.Observer = l.Observer(imds, in.Clients, cfg)
	in.StatePath, err = l.Host.Path(node.StateDir)
	return err
}
