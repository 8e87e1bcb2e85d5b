package load

import (
	"context"
	"fmt"
	"slices"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/health/probe/reach"
	"rekindle/agent/node"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/reasons"
)

// EndpointHint is the remedy for a publication whose endpoints the node cannot reach.
const EndpointHint = "let the node reach that endpoint (docs/guides/fips.md), or run `rekindle rollout undo`"

// checkBootEndpoints returns follower.ErrCutOff if a new node cannot come up with a publication's endpoints or proxy, and can fall back on
// a publication with other endpoints. Without this check the boot would wait for timeouts.etcd, and then assume an outage. n is nil if
// the publication could not be loaded.
func (c *Chooser) checkBootEndpoints(ctx context.Context, o origin, id string, n *node.Node) error {
	cfg := c.configOf(ctx, o, id, c.Self.Role)
	if cfg == nil || sameEndpoints(cfg, o.config) {
		return nil
	}
	clients, err := c.connect(ctx, o.withFIPS(cfg.FIPS))
	if err != nil {
		return nil // the load reports it
	}
	clients = clients.Through(node.RouteOf(cfg), o.config.AWS.Region)

	services := []reach.Service{{Name: "the store", ForBoot: true, Ask: func(ctx context.Context, c *aws.Clients) error {
		records, err := node.OpenRecords(o.config.Store, c.S3(cfg.AWS.Region), cfg)
		if err == nil {
			_, err = record.Read(ctx, records)
		}
		return err
	}}}
	if n != nil {
		services = append(services, reach.Services(reach.Node{Config: cfg, Instance: n.Facts.Instance.ID,
			Group: n.Facts.Tags.All[aws.GroupTag], Server: HoldsKeys(n.Role)})...)
	}
	lost := reach.Lost(ctx, reach.Only(services, func(s reach.Service) bool { return s.ForBoot }), o.clients, clients)

	wouldHelp := func(id string) bool {
		other := c.configOf(ctx, o, id, c.Self.Role)
		return other != nil && !sameEndpoints(other, cfg) && other.FIPS == o.config.FIPS
	}
	if lost == nil || !slices.ContainsFunc(c.Rollouts.Follower.Fallbacks(), wouldHelp) {
		return nil
	}
	setting := "its `proxy`"
	if cfg.FIPS != o.config.FIPS {
		setting = fmt.Sprintf("`fips: %t`", cfg.FIPS)
	}
	return reasons.Fail(reasons.ConfigInvalid, EndpointHint, fmt.Errorf("%w: with %s it loses %w", follower.ErrCutOff, setting, lost))
}

// sameEndpoints reports whether two configurations lead the agent to the same endpoints, through the same proxy.
func sameEndpoints(a, b *config.Config) bool { return a.FIPS == b.FIPS && a.Proxy.URL == b.Proxy.URL }
