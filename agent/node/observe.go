package node

import (
	"context"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
)

// Observer gathers facts repeatedly for one configuration.
type Observer struct {
	sources facts.Sources
	options facts.Options
	Meta    *aws.IMDS
}

// Observer returns an Observer for this machine.
func (b *Base) Observer(meta *aws.IMDS, clients *aws.Clients, cfg *config.Config) *Observer {
	o := &Observer{Meta: meta}
	cache, _ := b.Host.Path(facts.SoftwarePath) // only a cache: without it the next boot probes again
	o.sources = facts.Sources{
		EC2: func(context.Context, facts.Instance) (ec2.DescribeTagsAPIClient, error) {
			return describeTags(clients.EC2().DescribeTags), nil
		},
		// A simulated node shares the machine's network, so Links is set only for a real one, below.
		Software: &facts.Software{File: cache},
		System:   facts.System{Root: b.Host.Root()},
	}
	if !b.Host.Simulated() {
		o.sources.Links = facts.Netlink{}
	}
	o.options = facts.Options{Cluster: cfg.Cluster, Role: cfg.Role, MetadataTimeout: cfg.Timeouts.Metadata,
		RoleTimeout: cfg.Timeouts.Role, NetworkTimeout: cfg.Timeouts.Network, Logger: b.Logger}
	return o
}

// First gathers facts, reusing what metadata has already read.
func (o *Observer) First(ctx context.Context, metadata *facts.Metadata) (facts.Facts, error) {
	sources := o.sources
	sources.Metadata = metadata
	return facts.Gather(ctx, sources, o.options)
}

// Again gathers facts with fresh metadata.
func (o *Observer) Again(ctx context.Context) (facts.Facts, error) {
	return o.First(ctx, facts.NewMetadata(o.Meta))
}

// describeTags is the one method of EC2's client that facts need: see the comment on aws.services for why the client
// itself stays out of interfaces.
type describeTags func(context.Context, *ec2.DescribeTagsInput, ...func(*ec2.Options)) (*ec2.DescribeTagsOutput, error)

// DescribeTags implements ec2.DescribeTagsAPIClient.
func (d describeTags) DescribeTags(
	ctx context.Context, in *ec2.DescribeTagsInput, options ...func(*ec2.Options),
) (*ec2.DescribeTagsOutput, error) {
	return d(ctx, in, options...)
}
