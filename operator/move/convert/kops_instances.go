package convert

import (
	"cmp"
	"path"
	"strconv"
	"strings"
	"time"

	"rekindle/internal/human"
)

const (
	noVariable = "the module has no variable for it: change its launch template or its group, if you need this"
	overridden = "the old tool ignores it, because of another field"
)

// kopsInstances converts what masters and pools have in common.
func (c *converter) kopsInstances(spec *field, g *group, name string, section place) {
	c.kopsVolume(spec, g, name)
	c.kopsFurtherVolumes(spec, g, name)
	c.textVariable(spec.get("tenancy"), name+".tenancy", &g.Tenancy)
	c.kopsLifetime(spec.get("maxInstanceLifetime"), g, name)
	g.PublicIP = cmp.Or(g.PublicIP, c.switchVariable(spec.get("associatePublicIp"), name+".public_ip"))
	g.Monitoring = c.switchVariable(spec.get("detailedInstanceMonitoring"), name+".detailed_monitoring")
	if rebalances := spec.get("capacityRebalance"); rebalances.isTrue() && strings.HasPrefix(name, "pools.") {
		g.Rebalances = c.switchVariable(rebalances, name+".capacity_rebalance")
	}
	c.listVariable(spec.get("additionalSecurityGroups"), name+".security_group_ids", &g.SecurityGroups)
	c.listVariable(spec.get("securityGroupOverride"), name+".security_group_ids", &g.SecurityGroups)
	c.kopsNodeSettings(spec, section)
	c.kopsKubelet(section, spec.get("kubelet"))
	c.kopsUpdates(spec)

	c.skip(spec.get("image"), "nodes need an AMI with the agent: if this image is special, build one on it for "+name+".ami_id")
	c.skip(spec.get("compressUserData"), "it concerns only kOps")
	c.skipUsual(spec, usual{"instanceMetadata.httpTokens": "required", "instanceMetadata.httpPutResponseHopLimit": "1"},
		"the metadata service of new nodes needs tokens, and pods do not reach it: give them roles with access.pods or IRSA")
	c.person(spec.get("additionalUserData"), "put the scripts into `files` and `units`, or into the AMI")
	c.person(spec.get("cloudLabels"), "the module has one set of tags for all groups: add those that you need to tags")
	c.personRest(spec.get("iam"), "the module makes the masters' role: name your policies in masters.policy_arns")
	c.skipUsual(spec, usual{
		"manager": "CloudGroup", "capacityRebalance": "false", "cpuCredits": "", "instanceInterruptionBehavior": "terminate",
		"instanceProtection": "false", "spotDurationInMinutes": "", "suspendProcesses": "",
	}, noVariable)
}

func (c *converter) kopsUpdates(spec *field) {
	c.personRest(spec.get("rollingUpdate"), "set rollout.wavePercent for publications, and each pool's refresh for new AMIs")
	c.skipUsual(spec, usual{"updatePolicy": "external"}, "nodes get the system's updates with a new AMI")
}

func (c *converter) kopsLifetime(f *field, g *group, name string) {
	lifetime, err := time.ParseDuration(f.String())
	switch {
	case err == nil && lifetime == 0:
		c.skip(f, sameHere)
	case err == nil && lifetime >= 24*time.Hour && lifetime <= 365*24*time.Hour:
		g.Lifetime = int(lifetime.Seconds())
		c.variable(f, name+".max_instance_lifetime")
	default:
		c.person(f, "it is not a duration from a day to a year: set "+name+".max_instance_lifetime in seconds")
	}
}

// kopsProfile converts the ARN of a pool's own instance profile.
func (c *converter) kopsProfile(f *field, g *group, name string) {
	c.textVariable(f, name+".instance_profile", &g.Profile)
	if g.Profile != "" {
		g.Profile = path.Base(g.Profile)
		c.todo("IAM", "attach the policy of `rekindle iam --role minion` to the role of the instance profile "+g.Profile)
	}
}

// kopsPace converts maxSurge and maxUnavailable. kOps takes counts or percentages, and on AWS surges by one node unless told otherwise.
func (c *converter) kopsPace(f *field, g *group, name string) {
	surging, away, size := f.get("maxSurge"), f.get("maxUnavailable"), max(1, *cmp.Or(g.Max, new(1)))
	more, moreFits := percentOf(cmp.Or(surging, &field{kind: number, text: "1"}), size)
	less, lessFits := percentOf(cmp.Or(away, &field{kind: number, text: cmp.Or(human.When(more == 0, "1"), "0")}), size)
	if surging == nil && away == nil || !moreFits || !lessFits {
		return
	}

	g.Refresh = &refresh{MinHealthy: 100 - less, MaxHealthy: 100 + min(more, 100-less)} // AWS allows a range of 100
	c.variable(surging, name+".refresh")
	c.variable(away, name+".refresh")
}

// percentOf reads a percentage, or a count of nodes in a group of at most this size. AWS replaces at least one node at a time.
func percentOf(f *field, size int) (percent int, fits bool) {
	if n, isCount := f.count(); isCount {
		return min(100, max(min(n, 1), 100*n/size)), true
	}
	n, err := strconv.Atoi(strings.TrimSuffix(f.String(), "%"))
	return n, err == nil && n >= 0 && n <= 100
}
