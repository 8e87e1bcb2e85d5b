package doctor

import (
	"cmp"
	"context"
	"encoding/base64"
	"slices"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scaling "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/store"
)

// fleetTimeout bounds reading the instances and their groups.
const fleetTimeout = time.Minute

// pool is a group's newest instance, which stands for its launch template. Instances outside groups make one pool for each role.
type pool struct {
	name     string // the group's, or else the instance's
	group    string
	role     string
	size     int // running instances
	instance types.Instance
	config   *config.Config // from cluster.yaml and the user-data
}

func (p pool) isMaster() bool { return p.role == "master" || p.role == "etcd" }

// checkFleet checks the cluster's instances and their groups, and returns the pools that it has found.
func checkFleet(ctx context.Context, clients *aws.Clients, records store.Records, shared config.Layer) ([]pool, []Finding) {
	reading, cancel := context.WithTimeout(ctx, fleetTimeout)
	defer cancel()
	pools, found := readPools(reading, clients, shared)
	if Has(found, Unknown) {
		return nil, named("instances", found)
	}

	cluster := config.Resolve(shared).Readable.Cluster
	launches := check{"launches", func(ctx context.Context) []Finding { return checkLaunches(ctx, clients, cluster) }}
	if len(pools) == 0 {
		return nil, slices.Concat(named("instances", found), runAll(ctx, append(roomChecks(clients), launches)...))
	}

	return pools, slices.Concat(named("instances", found), runAll(ctx,
		launches,
		check{"quotas", func(ctx context.Context) []Finding { return checkVCPUs(ctx, clients, pools) }},
		check{"pod networks", func(ctx context.Context) []Finding { return checkCapacity(ctx, clients, records, shared, pools) }},
		check{"hop limit", func(context.Context) []Finding { return judgeMetadata(pools) }},
		check{"hooks", func(ctx context.Context) []Finding { return checkHooks(ctx, clients, pools) }},
		check{"replacement", func(ctx context.Context) []Finding { return checkReplacement(ctx, clients, pools) }},
		check{"tags", func(ctx context.Context) []Finding { return checkGroupTags(ctx, clients, pools) }},
		check{"ports", func(ctx context.Context) []Finding { return checkSecurityGroups(ctx, clients, pools) }},
		check{"disk", func(ctx context.Context) []Finding { return checkVolumes(ctx, clients, pools) }},
	))
}

func readPools(ctx context.Context, clients *aws.Clients, shared config.Layer) (pools []pool, found []Finding) {
	cluster := config.Resolve(shared).Readable.Cluster
	if cluster == "" {
		return nil, problem(Unknown, "set `cluster` in cluster.yaml", "the cluster's instances cannot be told from others")
	}
	instances, err := readInstances(ctx, clients, cluster)
	if err != nil {
		return nil, cannotAsk("ec2:DescribeInstances", err)
	}
	if len(instances) == 0 {
		return nil, problem(Failed, "check the region, and the groups' sizes",
			"no instance in %s runs with the tag rekindle:cluster=%s", clients.Region(), cluster)
	}

	slices.SortFunc(instances, func(a, b types.Instance) int { return sdk.ToTime(b.LaunchTime).Compare(sdk.ToTime(a.LaunchTime)) })
	for _, i := range instances {
		tags := map[string]string{}
		for _, tag := range i.Tags {
			tags[sdk.ToString(tag.Key)] = sdk.ToString(tag.Value)
		}
		p := pool{group: tags["aws:autoscaling:groupName"], size: 1, instance: i}
		_, p.role, _ = facts.ParseTags(tags) // a node with conflicting tags reports that itself
		same := slices.IndexFunc(pools, func(other pool) bool { return other.group == p.group && other.role == p.role })
		if same >= 0 {
			pools[same].size++
			continue
		}

		p.name = cmp.Or(p.group, sdk.ToString(i.InstanceId))
		if p.config, err = readConfig(ctx, clients, p, shared); err != nil {
			return nil, cannotAsk("ec2:DescribeInstanceAttribute", err)
		}
		pools = append(pools, p)
	}

	for i, p := range pools {
		pools[i].role = cmp.Or(p.role, p.config.Role)
	}
	slices.SortFunc(pools, func(a, b pool) int { return cmp.Compare(a.name, b.name) })
	return pools, passed("%d run; the newest of each group stands for it", len(instances))
}

// clusterFilters returns a filter for each tag that can name a cluster.
func clusterFilters(cluster string) []types.Filter {
	return []types.Filter{
		{Name: new("tag:rekindle:cluster"), Values: []string{cluster}},
		{Name: new("tag:KubernetesCluster"), Values: []string{cluster}},
		{Name: new("tag-key"), Values: []string{"kubernetes.io/cluster/" + cluster}},
	}
}

func describeInstances(ctx context.Context, clients *aws.Clients, filters ...types.Filter) (all []types.Instance, err error) {
	request := &ec2.DescribeInstancesInput{Filters: filters}
	for more := true; more; more = sdk.ToString(request.NextToken) != "" {
		page, err := clients.DescribeInstances(ctx, request)
		if err != nil {
			return nil, err
		}
		for _, r := range page.Reservations {
			all = append(all, r.Instances...)
		}
		request.NextToken = page.NextToken
	}
	return all, nil
}

func readInstances(ctx context.Context, clients *aws.Clients, cluster string) (all []types.Instance, err error) {
	for _, tagged := range clusterFilters(cluster) {
		found, err := describeInstances(ctx, clients, tagged, types.Filter{Name: new("instance-state-name"), Values: []string{"running"}})
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}

	slices.SortFunc(all, func(a, b types.Instance) int { return cmp.Compare(*a.InstanceId, *b.InstanceId) })
	return slices.CompactFunc(all, func(a, b types.Instance) bool { return *a.InstanceId == *b.InstanceId }), nil
}

// readConfig returns what can be read of an instance's configuration. It lacks the layers in the image.
func readConfig(ctx context.Context, clients *aws.Clients, p pool, shared config.Layer) (*config.Config, error) {
	found, err := clients.EC2().DescribeInstanceAttribute(ctx, &ec2.DescribeInstanceAttributeInput{
		InstanceId: p.instance.InstanceId, Attribute: types.InstanceAttributeNameUserData,
	})
	if err != nil {
		return nil, err
	}

	var own []config.Layer
	if found.UserData != nil {
		data, _ := base64.StdEncoding.DecodeString(sdk.ToString(found.UserData.Value)) // EC2 accepts only base64
		own, _, _ = config.UserData(data)                                              // the node reports its problems
	}
	return config.ResolveFor(p.role, append([]config.Layer{shared}, own...)...).Readable, nil
}

func checkHooks(ctx context.Context, clients *aws.Clients, pools []pool) (problems []Finding) {
	for _, p := range pools {
		if p.group == "" {
			continue
		}
		found, err := clients.AutoScaling().DescribeLifecycleHooks(ctx, &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: &p.group})
		if err != nil {
			return cannotAsk("autoscaling:DescribeLifecycleHooks", err)
		}
		problems = append(problems, judgeHooks(p, found.LifecycleHooks)...)
	}
	return orPassed(problems, "each group has the hooks that its nodes complete")
}

func checkGroupTags(ctx context.Context, clients *aws.Clients, pools []pool) (problems []Finding) {
	for _, p := range pools {
		if p.group == "" {
			continue
		}
		found, err := clients.AutoScaling().DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{p.group}})
		if err != nil {
			return cannotAsk("autoscaling:DescribeAutoScalingGroups", err)
		}
		var tags []scaling.TagDescription
		for _, group := range found.AutoScalingGroups {
			tags = group.Tags
		}
		problems = append(problems, judgeGroupTags(p, tags)...)
	}
	return orPassed(problems, "EC2 accepts the tags that the groups propagate")
}

func checkSecurityGroups(ctx context.Context, clients *aws.Clients, pools []pool) []Finding {
	var ids []string
	for _, p := range pools {
		ids = append(ids, p.securityGroups()...)
	}
	if len(ids) == 0 {
		return problem(Unknown, "", "EC2 names no security group of the instances")
	}

	found, err := clients.EC2().DescribeSecurityGroups(ctx, &ec2.DescribeSecurityGroupsInput{GroupIds: slices.Compact(slices.Sorted(slices.Values(ids)))})
	if err != nil {
		return cannotAsk("ec2:DescribeSecurityGroups", err)
	}
	return judgePorts(pools, found.SecurityGroups)
}

// checkVolumes checks the masters' root volumes. The node's own check also knows other volumes.
func checkVolumes(ctx context.Context, clients *aws.Clients, pools []pool) (problems []Finding) {
	for _, p := range pools {
		root := p.rootVolume()
		if !p.isMaster() || root == "" || len(p.config.Volumes.EBS) > 0 {
			continue
		}
		found, err := clients.EC2().DescribeVolumes(ctx, &ec2.DescribeVolumesInput{VolumeIds: []string{root}})
		if err != nil {
			return cannotAsk("ec2:DescribeVolumes", err)
		}
		for _, v := range found.Volumes {
			problems = append(problems, judgeDisk("the root volume of "+p.name, int64(sdk.ToInt32(v.Size))<<30, systemSize, p.config)...)
		}
	}
	return orPassed(problems, "no master's root volume is too small for etcd's quota")
}

func (p pool) securityGroups() (ids []string) {
	for _, group := range p.instance.SecurityGroups {
		ids = append(ids, sdk.ToString(group.GroupId))
	}
	return ids
}

func (p pool) rootVolume() string {
	for _, device := range p.instance.BlockDeviceMappings {
		if device.Ebs != nil && sdk.ToString(device.DeviceName) == sdk.ToString(p.instance.RootDeviceName) {
			return sdk.ToString(device.Ebs.VolumeId)
		}
	}
	return ""
}
