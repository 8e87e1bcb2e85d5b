package agent

import (
	"context"
	"fmt"
	"slices"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/health/probe/reach"
	"rekindle/agent/health/readiness"
	"rekindle/agent/node"
	"rekindle/agent/rollout"
	"rekindle/agent/status/reasons"
)

const endpointHint = "let the node reach that endpoint (docs/guides/fips.md), or run `rekindle rollout undo`"

// cloudOf returns the AWS services that a planned node needs.
func cloudOf(n *node.Node) []reach.Service {
	_, master := node.OwnServer(n.Want)
	attaches := func(v config.EBSVolume) bool { return node.NeedsVolume(n.Want, v) }
	return reach.Services(reach.Node{Config: &n.Config, Instance: n.Facts.Instance.ID, Group: n.Facts.Tags.All[aws.GroupTag],
		Server: isServer(n), Master: master, Volumes: slices.ContainsFunc(n.Config.Volumes.EBS, attaches)})
}

// checkCloud asks the services that answered before a change which the node has yet to prove. At other times it sends no request.
func (a *Agent) checkCloud(ctx context.Context, n *node.Node) []readiness.Failure {
	expected := a.rollouts.Follower.Expected()
	services := reach.Only(cloudOf(n), func(s reach.Service) bool { return slices.Contains(expected, s.Name) })
	return a.cloud.Check(ctx, services, n.Clients)
}

// checkEndpoints returns an error if a publication leads the node to other endpoints, and one of them does not work.
func checkEndpoints(ctx context.Context, now, next *node.Node) error {
	if now.Config.FIPS == next.Config.FIPS {
		return nil
	}
	if err := reach.Lost(ctx, cloudOf(next), now.Clients, next.Clients); err != nil {
		return fmt.Errorf("with `fips: %t` the node would lose %w; %s", next.Config.FIPS, err, endpointHint)
	}
	return nil
}

// checkBootEndpoints returns rollout.ErrCutOff if a new node cannot come up with a publication's endpoints or proxy, and can fall back on
// a publication with others. The boot itself would wait for timeouts.etcd, and then assume an outage. n is nil if the
// publication could not be loaded.
func (a *Agent) checkBootEndpoints(ctx context.Context, o origin, id string, n *node.Node) error {
	cfg := a.configOf(ctx, o, id)
	if cfg == nil || sameWayOut(cfg, o.config) {
		return nil
	}
	clients, err := a.connect(ctx, o.withFIPS(cfg.FIPS))
	if err != nil {
		return nil // the load reports it
	}
	clients = clients.Through(node.RouteOf(cfg), o.config.AWS.Region)

	services := []reach.Service{{Name: "the store", ForBoot: true, Ask: func(ctx context.Context, c *aws.Clients) error {
		records, err := node.OpenRecords(o.config.Store, c.S3(cfg.AWS.Region), cfg)
		if err == nil {
			_, err = rollout.Read(ctx, records)
		}
		return err
	}}}
	if n != nil {
		services = append(services, reach.Services(reach.Node{Config: cfg, Instance: n.Facts.Instance.ID,
			Group: n.Facts.Tags.All[aws.GroupTag], Server: holdsKeys(n.Role)})...)
	}
	lost := reach.Lost(ctx, reach.Only(services, func(s reach.Service) bool { return s.ForBoot }), o.clients, clients)

	wouldHelp := func(id string) bool {
		other := a.configOf(ctx, o, id)
		return other != nil && !sameWayOut(other, cfg) && other.FIPS == o.config.FIPS
	}
	if lost == nil || !slices.ContainsFunc(a.rollouts.Follower.Fallbacks(), wouldHelp) {
		return nil
	}
	setting := "its `proxy`"
	if cfg.FIPS != o.config.FIPS {
		setting = fmt.Sprintf("`fips: %t`", cfg.FIPS)
	}
	return reasons.Fail(reasons.ConfigInvalid, endpointHint, fmt.Errorf("%w: with %s it loses %w", rollout.ErrCutOff, setting, lost))
}

// sameWayOut reports whether two configurations lead the agent to the same endpoints, through the same proxy.
func sameWayOut(a, b *config.Config) bool { return a.FIPS == b.FIPS && a.Proxy.URL == b.Proxy.URL }
