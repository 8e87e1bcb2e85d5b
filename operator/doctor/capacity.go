package doctor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	scaling "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/network/podnet"
	"rekindle/agent/store"
	"rekindle/internal/human"
)

// checkCapacity compares the room in the overlay's networks with the size that the cluster may reach.
func checkCapacity(ctx context.Context, clients *aws.Clients, records store.Records, shared config.Layer, pools []pool) []Finding {
	masters := config.ResolveFor("master", shared).Readable
	if at := slices.IndexFunc(pools, func(p pool) bool { return p.role == "master" }); at >= 0 {
		masters = pools[at].config
	}
	capacity := masters.PodCapacity()

	managed, err := podnet.Managed(ctx, records, false)
	managed = managed || err != nil // without the record, the overlay is possible
	if capacity.Nodes() == 0 || !slices.ContainsFunc(pools, func(p pool) bool { return p.usesOverlay(managed) }) {
		return passed("no node uses the overlay, or Kubernetes does not divide kubernetes.podCIDRs")
	}

	groups, err := readGroups(ctx, clients, config.Resolve(shared).Readable.Cluster)
	found := judgeCapacity(capacity, pools, groups)
	if err != nil {
		found = append(found, notChecked("autoscaling:DescribeAutoScalingGroups", err)...)
	}
	return found
}

// hasNode reports whether a role's instances join Kubernetes.
func hasNode(role string) bool { return role != "etcd" }

// usesOverlay resolves network.mode as the pool's nodes do. managed is false in a cluster that has its own CNI plugin.
func (p pool) usesOverlay(managed bool) bool {
	var own facts.Instance
	add := func(text *string) {
		if prefix, err := netip.ParsePrefix(sdk.ToString(text)); err == nil {
			own.Prefixes = append(own.Prefixes, prefix)
		}
	}
	for _, i := range p.instance.NetworkInterfaces {
		if i.Attachment != nil && sdk.ToInt32(i.Attachment.DeviceIndex) != 0 {
			continue
		}
		for _, prefix := range i.Ipv4Prefixes {
			add(prefix.Ipv4Prefix)
		}
		for _, prefix := range i.Ipv6Prefixes {
			add(prefix.Ipv6Prefix)
		}
	}

	wanted := p.config.Network.Mode
	mode, _ := own.PodNetwork(wanted, p.config.Node.IPFamily) // a node without its prefixes reports that itself
	return hasNode(p.role) && mode == facts.ModeOverlay && (managed || wanted == facts.ModeOverlay)
}

// judgeCapacity counts every Node, because those with VPC addresses take a part too. A pool whose group is not listed counts as it runs.
func judgeCapacity(capacity config.PodCapacity, pools []pool, groups []scaling.AutoScalingGroup) []Finding {
	sizes, roles := map[string]int{}, map[string]string{} // by group; "" for the instances outside groups
	for _, p := range pools {
		roles[p.group] = p.role
		if hasNode(p.role) {
			sizes[p.group] += p.size
		}
	}
	for _, group := range groups {
		if name := nameOf(group); hasNode(cmp.Or(roles[name], roleOf(group))) {
			sizes[name] = max(sizes[name], int(sdk.ToInt32(group.MaxSize)))
		}
	}

	most, refresh := 0, 0
	var unlisted []string
	for name, size := range sizes {
		most += size
		if name == "" {
			continue
		}
		refresh += refreshSurge(size)
		if !slices.ContainsFunc(groups, func(g scaling.AutoScalingGroup) bool { return nameOf(g) == name }) {
			unlisted = append(unlisted, name)
		}
	}
	slices.Sort(unlisted)

	text := fmt.Sprintf("kubernetes.podCIDRs: %s; the cluster can reach %d, and %d during an instance refresh", capacity, most, most+refresh)
	text += human.When(len(unlisted) > 0, "; not checked: the maximum size of "+human.List(unlisted...))
	if most+refresh > capacity.Nodes() {
		return problem(Warning, config.GrowPodCIDRs+", or lower the groups' maximum sizes", "%s", text)
	}
	return passed("%s", text)
}

// roleOf returns the role in a group's tags, or "".
func roleOf(group scaling.AutoScalingGroup) string {
	tags := map[string]string{}
	for _, tag := range group.Tags {
		tags[sdk.ToString(tag.Key)] = sdk.ToString(tag.Value)
	}
	_, role, _ := facts.ParseTags(tags) // a node with conflicting tags reports that itself
	return role
}
