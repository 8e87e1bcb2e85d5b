package iam

import (
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/node"
)

// The condition keys for the tags that name the cluster and the role of a group, an instance or a volume.
const (
	resourceTag = "aws:ResourceTag/"
	clusterTag  = resourceTag + "rekindle:cluster"
	roleTag     = resourceTag + "rekindle:role"
)

// ofCluster limits a statement to resources with the cluster's tag. Without `cluster` in the configuration, any cluster's will do.
func (n Node) ofCluster(s *Statement) *Statement {
	if n.Config.Cluster == "" {
		return s
	}
	return s.when("StringEquals", clusterTag, n.Config.Cluster)
}

// NeedsCluster reports whether the policy allows something that only the cluster's tag limits.
func (p Policy) NeedsCluster() bool {
	return slices.ContainsFunc(p.Statement, func(s Statement) bool {
		return slices.Contains([]string{"autoscaling:CompleteLifecycleAction", "autoscaling:SetInstanceHealth", "ec2:AttachVolume"}, s.Action[0])
	})
}

func (n Node) groups() []string {
	return []string{n.arn("autoscaling", "autoScalingGroup:*:autoScalingGroupName/*")}
}

// allowAutoScaling allows the lifecycle hooks of the node's own group, and lets masters replace the cluster's instances.
func (n Node) allowAutoScaling(p *Policy, serves bool) {
	hooks := n.Config.Lifecycle.LaunchHook+n.Config.Lifecycle.TerminationHook != ""
	ends := serves && n.Config.Health.Does(config.HealthRepair)
	replaces := serves && n.Config.Health.Does(config.HealthReplace)
	if hooks {
		own := p.allow(n.groups(), "autoscaling:CompleteLifecycleAction", "autoscaling:RecordLifecycleActionHeartbeat")
		n.ofCluster(own).when("StringEqualsIfExists", roleTag, n.Role.Name) // the role can also come from other tags, or from user-data
	}

	if replaces {
		n.ofCluster(p.allow(n.groups(), "autoscaling:SetInstanceHealth"))
	}
	launches := serves && n.Config.Lifecycle.LaunchHook != ""
	if ends || launches {
		p.allow(all, "autoscaling:DescribeAutoScalingGroups")
	}
	if launches {
		p.allow(all, "autoscaling:DescribeInstanceRefreshes")
	}
	if ends {
		n.allowEnding(p)
	}
	if replaces || hooks && n.Untagged {
		p.allow(all, "autoscaling:DescribeAutoScalingInstances")
	}
	if n.Untagged {
		p.allow(all, "ec2:DescribeTags")
	}
}

// allowEnding lets masters end the cluster's condemned instances. Without the cluster's name, nothing could limit that to its own.
func (n Node) allowEnding(p *Policy) {
	if n.Config.Cluster == "" {
		return
	}

	n.ofCluster(p.allow([]string{n.arn("ec2", "instance/*")}, "ec2:TerminateInstances"))
	n.ofCluster(p.allow(n.groups(), "autoscaling:TerminateInstanceInAutoScalingGroup"))
	if n.Config.Lifecycle.TerminationHook != "" {
		n.ofCluster(p.allow(n.groups(), "autoscaling:CompleteLifecycleAction"))
	}
}

// allowVolumes allows the volumes that the node's role claims by tag. EC2 checks the instance and the volume separately.
func (n Node) allowVolumes(p *Policy) {
	var tags []string
	for _, v := range n.Config.Volumes.EBS {
		if node.NeedsVolume(n.Plan, v) {
			tags = append(tags, v.Tag)
		}
	}
	if len(tags)+len(n.Config.Volumes.Attached) > 0 {
		p.allow(all, "ec2:DescribeVolumes")
	}
	if len(tags) == 0 {
		return
	}

	for _, ofCluster := range n.clusterConditions() {
		ofCluster(p.allow([]string{n.arn("ec2", "instance/*")}, "ec2:AttachVolume"))
		for _, tag := range tags {
			attach := ofCluster(p.allow([]string{n.arn("ec2", "volume/*")}, "ec2:AttachVolume"))
			if key, value, valued := strings.Cut(tag, "="); valued {
				attach.when("StringEquals", resourceTag+key, value)
			} else {
				attach.when("Null", resourceTag+key, "false")
			}
		}
	}
	n.allowVolumeKeys(p)
}

// clusterConditions returns a condition for each tag from which the agent takes a resource's cluster.
func (n Node) clusterConditions() []func(*Statement) *Statement {
	if n.Config.Cluster == "" {
		return []func(*Statement) *Statement{n.ofCluster}
	}
	return []func(*Statement) *Statement{
		n.ofCluster,
		func(s *Statement) *Statement {
			return s.when("StringEquals", resourceTag+"KubernetesCluster", n.Config.Cluster)
		},
		func(s *Statement) *Statement {
			return s.when("Null", resourceTag+"kubernetes.io/cluster/"+n.Config.Cluster, "false")
		},
	}
}
