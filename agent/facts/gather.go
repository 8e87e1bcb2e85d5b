package facts

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/status/progress"
)

const (
	metadataTimeout = 5 * time.Minute // default of Options.MetadataTimeout
	localTimeout    = time.Minute     // for reading local state
)

// Sources are where facts come from. Metadata is required.
type Sources struct {
	// Metadata may already have been used, for user-data. Its cached values are reused.
	Metadata *Metadata
	// EC2 creates the DescribeTags client, used when tags are needed and IMDS serves none. If nil, EC2 is never queried.
	EC2 func(ctx context.Context, instance Instance) (ec2.DescribeTagsAPIClient, error)
	// Links is the machine's network. If nil, the network is neither awaited nor read, as for nodes simulated in a directory.
	Links Links
	// Software caches versions between calls to Gather. If nil, nothing is cached.
	Software *Software
	System   System
}

// Options holds the configuration that affects Gather.
type Options struct {
	// Cluster and Role are the configured values. If one is empty, Gather waits for its tag.
	Cluster, Role string
	// The deadlines of config.Timeouts. Zero: the default.
	MetadataTimeout, RoleTimeout, NetworkTimeout time.Duration
	Logger                                       *slog.Logger
}

// Gather observes the node. Its steps run concurrently. The first failure cancels the rest, and its error carries a reason.
func Gather(ctx context.Context, s Sources, o Options) (Facts, error) {
	if s.Metadata == nil {
		return Facts{}, errors.New("facts: no instance metadata: on a laptop use a facts file")
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if s.Software == nil {
		s.Software = new(Software)
	}
	var f Facts
	var interfaces []Interface
	var route *Route
	var software map[string]string
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		f.Instance, f.Tags, err = identity(ctx, s, o)
		return err
	})
	if s.Links != nil {
		group.Go(func() error {
			return step(ctx, "network", cmp.Or(o.NetworkTimeout, networkTimeout), func(ctx context.Context) (err error) {
				interfaces, route, err = WaitNetwork(ctx, s.Links)
				return err
			})
		})
	}
	group.Go(func() error {
		return step(ctx, "machine", localTimeout, func(context.Context) (err error) {
			f.Machine, err = s.System.machine()
			return err
		})
	})
	group.Go(func() error {
		return step(ctx, "software", localTimeout, func(ctx context.Context) error {
			software = s.Software.Versions(ctx, s.System)
			return nil
		})
	})
	if err := group.Wait(); err != nil {
		return Facts{}, err
	}
	f.Machine.Interfaces, f.Machine.DefaultRoute, f.Machine.Software = interfaces, route, software
	f.Machine.ENI = LimitsOf(f.Instance.Type)
	return f, nil
}

// step runs a named boot step with a timeout.
func step(ctx context.Context, name string, timeout time.Duration, do func(context.Context) error) error {
	ctx, span := progress.Step(ctx, name)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := do(ctx)
	span.Done(err)
	return err
}

// identity reads IMDS and then the tags, because querying EC2 for tags requires the instance ID.
func identity(ctx context.Context, s Sources, o Options) (instance Instance, tags Tags, err error) {
	err = step(ctx, "imds", cmp.Or(o.MetadataTimeout, metadataTimeout), func(ctx context.Context) (err error) {
		instance, err = s.Metadata.Instance(ctx)
		return err
	})
	if err != nil {
		return Instance{}, Tags{}, err
	}
	r := &tagReader{
		metadata: s.Metadata, instance: instance.ID, log: o.Logger,
		needCluster: o.Cluster == "", needRole: o.Role == "", timeout: cmp.Or(o.RoleTimeout, tagTimeout),
	}
	if s.EC2 != nil {
		r.ec2 = func(ctx context.Context) (ec2.DescribeTagsAPIClient, error) { return s.EC2(ctx, instance) }
	}
	tags, err = r.read(ctx)
	return instance, tags, err
}
