package machine

import (
	"context"
	"fmt"
	"slices"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/health/probe/reach"
	"rekindle/agent/health/readiness"
	"rekindle/agent/load"
	"rekindle/agent/node"
)

// cloudOf returns the AWS services that a planned node needs.
func cloudOf(n *node.Node) []reach.Service {
	_, master := node.OwnServer(n.Want)
	attaches := func(v config.EBSVolume) bool { return node.NeedsVolume(n.Want, v) }
	return reach.Services(reach.Node{Config: &n.Config, Instance: n.Facts.Instance.ID, Group: n.Facts.Tags.All[aws.GroupTag],
		Server: isServer(n), Master: master, Volumes: len(n.Config.Volumes.Attached) > 0 || slices.ContainsFunc(n.Config.Volumes.EBS, attaches)})
}

// checkCloud probes the AWS services that answered before the change that is on trial. Outside a trial it sends no request.
func (m *Machine) checkCloud(ctx context.Context, n *node.Node) []readiness.Failure {
	expected := m.Rollouts.Follower.Expected()
	services := reach.Only(cloudOf(n), func(s reach.Service) bool { return slices.Contains(expected, s.Name) })
	return m.cloud.Check(ctx, services, n.Clients)
}

// checkEndpoints returns an error if a publication leads the node to other endpoints, and one of them does not work.
func checkEndpoints(ctx context.Context, now, next *node.Node) error {
	if now.Config.FIPS == next.Config.FIPS {
		return nil
	}
	if err := reach.Lost(ctx, cloudOf(next), now.Clients, next.Clients); err != nil {
		return fmt.Errorf("with `fips: %t` the node would lose %w; %s", next.Config.FIPS, err, load.EndpointHint)
	}
	return nil
}
