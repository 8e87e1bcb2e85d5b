package load

import (
	"context"
	"slices"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/lifecycle"
	"rekindle/agent/node"
	"rekindle/internal/egress"
)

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
func (l *Loader) readLaunchConfig(ctx context.Context) (launch launchConfig, err error) {
	if launch.image, err = l.imageLayers(); err != nil {
		return launch, err
	}
	launch.config, err = l.resolve(launch.image...)
	launch.imds = l.newIMDS(launch.config)
	launch.metadata = facts.NewMetadata(launch.imds)
	if err != nil {
		return launch, err
	}
	if launch.userData, err = l.userData(ctx, launch.metadata, launch.config.Timeouts.Role); err != nil {
		launch.config = config.Resolve(slices.Concat(launch.image, launch.userData)...).Readable
		return launch, err
	}
	launch.config, err = l.resolve(slices.Concat(launch.image, launch.userData)...)
	return launch, err
}

func (l *Loader) newIMDS(cfg *config.Config) *aws.IMDS {
	return aws.NewIMDS(aws.IMDSOptions{Endpoint: cfg.AWS.Endpoints["imds"], Timeout: cfg.Timeouts.Metadata, Logger: l.Logger})
}

// IMDS returns a client of the metadata service, from the readable part of the image's configuration.
func (l *Loader) IMDS() *aws.IMDS {
	image, _ := l.imageLayers() // the boot reports the error
	return l.newIMDS(config.Resolve(image...).Readable)
}

// groupMemberTimeout bounds GroupMember's wait for user-data.
const groupMemberTimeout = 15 * time.Second

// GroupMember returns what Auto Scaling needs to know about this instance, from the readable part of the configuration.
func (l *Loader) GroupMember(ctx context.Context) (lifecycle.Member, error) {
	reading, cancel := context.WithTimeout(ctx, groupMemberTimeout)
	launch, err := l.readLaunchConfig(reading) // may fail, as the boot did
	cancel()
	if launch.metadata == nil {
		return lifecycle.Member{}, err
	}
	self, err := launch.metadata.Instance(ctx)
	if err != nil {
		return lifecycle.Member{}, err
	}
	clients, err := l.connect(ctx, launch)
	if err != nil {
		return lifecycle.Member{}, err
	}

	tags, _, err := launch.metadata.Tags(ctx)
	if err != nil {
		l.Logger.Debug("tags", "error", err) // Auto Scaling knows the group, too
	}
	if cluster, err := l.readStoreLayer(ctx, clients, launch); err == nil {
		_, role, _ := facts.ParseTags(tags) // conflicting tags name no role
		launch.config = config.ResolveFor(role, slices.Concat(launch.image, cluster, launch.userData)...).Readable
	}
	return lifecycle.Member{Clients: clients, Instance: self.ID, Group: tags["aws:autoscaling:groupName"], Hooks: launch.config.Lifecycle}, nil
}
