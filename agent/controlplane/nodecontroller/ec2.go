package nodecontroller

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/aws"
	"rekindle/agent/etcd"
	"rekindle/agent/join"
)

// EC2 is the controller's source of truth for instances and their state. All fields but Memory are required.
type EC2 struct {
	Describe func(context.Context, *ec2.DescribeInstancesInput, ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error)
	Self     string // this instance; if EC2 cannot find it, its results for others are not trusted
	Region   string
	Memory   *etcd.Memory // tracks how long instances have been missing; nil uses a private one
	own      etcd.Memory
	vpc      string // of this instance
}

// Instance is EC2's description of an instance.
type Instance struct {
	join.Instance
	Type, Zone, Region, AMI string
	// Arch is amd64 or arm64.
	Arch string
	// PrivateName is its private DNS name.
	PrivateName string
	// Prefixes are those that the VPC routes to it.
	Prefixes []netip.Prefix
}

// batchSize is the number of instances per request. A filter accepts 200 values.
const batchSize = 100

var providerID = regexp.MustCompile(`^aws:///([a-z0-9-]+)/(i-[0-9a-f]+)$`)

// instance returns a Node's instance ID, or "" if it has none in this region.
func (e *EC2) instance(node *corev1.Node) string {
	found := providerID.FindStringSubmatch(node.Spec.ProviderID)
	if found == nil || len(found[1]) <= len(e.Region) || !strings.HasPrefix(found[1], e.Region) {
		return ""
	}
	return found[2]
}

// query describes instances. Those that EC2 does not find are omitted until etcd.InstanceStates considers them gone, and are then
// returned as terminated.
func (e *EC2) query(ctx context.Context, ids []string) (map[string]Instance, error) {
	found := map[string]Instance{}
	states := etcd.InstanceStates{Self: e.Self, Memory: cmp.Or(e.Memory, &e.own),
		Describe: func(ctx context.Context, in *ec2.DescribeInstancesInput, options ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
			out, err := e.Describe(ctx, in, options...)
			if err != nil {
				return nil, err
			}
			for _, r := range out.Reservations {
				for _, i := range r.Instances {
					one := e.describe(i)
					if found[one.ID] = one; one.ID == e.Self {
						e.vpc = awssdk.ToString(i.VpcId)
					}
				}
			}
			return out, nil
		}}
	for batch := range slices.Chunk(ids, batchSize) {
		result, err := states.Query(ctx, batch)
		if err != nil {
			return nil, err
		}
		for _, id := range batch {
			if result.Gone[id] {
				found[id] = Instance{Instance: join.Instance{ID: id, State: aws.Terminated}}
			}
		}
	}
	return found, nil
}

func (e *EC2) describe(i types.Instance) Instance {
	one := Instance{Instance: join.InstanceOf(i, e.Region), Type: string(i.InstanceType), Region: e.Region, Prefixes: prefixesOf(i)}
	one.PrivateName, one.AMI = one.Names[1], awssdk.ToString(i.ImageId)
	one.Arch = strings.Replace(string(i.Architecture), "x86_64", "amd64", 1)
	if i.Placement != nil {
		one.Zone = awssdk.ToString(i.Placement.AvailabilityZone)
	}
	return one
}

// named returns the running instance of this VPC with a private DNS name, or the zero value. query must have succeeded before.
func (e *EC2) named(ctx context.Context, name string) (Instance, error) {
	out, err := e.Describe(ctx, &ec2.DescribeInstancesInput{Filters: []types.Filter{
		{Name: new("private-dns-name"), Values: []string{name}}, {Name: new("vpc-id"), Values: []string{e.vpc}},
	}})
	if err != nil {
		return Instance{}, err
	}
	for _, r := range out.Reservations {
		for _, i := range r.Instances {
			if one := e.describe(i); one.State == aws.Running {
				return one, nil
			}
		}
	}
	return Instance{}, nil
}

// labels returns the labels that a cloud controller would set on the instance's Node.
func (i Instance) labels() map[string]string {
	all := map[string]string{
		corev1.LabelInstanceTypeStable: i.Type, corev1.LabelInstanceType: i.Type,
		corev1.LabelTopologyZone: i.Zone, corev1.LabelFailureDomainBetaZone: i.Zone,
		corev1.LabelTopologyRegion: i.Region, corev1.LabelFailureDomainBetaRegion: i.Region,
	}
	maps.DeleteFunc(all, func(_, value string) bool { return value == "" })
	return all
}

// addresses returns the addresses that the kubelet registered, plus those that only EC2 knows.
func addresses(node *corev1.Node, i Instance) []corev1.NodeAddress {
	all := slices.DeleteFunc(slices.Clone(node.Status.Addresses), func(a corev1.NodeAddress) bool {
		return a.Type == corev1.NodeExternalIP || a.Type == corev1.NodeInternalDNS
	})
	for _, public := range i.Public {
		all = append(all, corev1.NodeAddress{Type: corev1.NodeExternalIP, Address: public.String()})
	}
	if i.PrivateName != "" {
		all = append(all, corev1.NodeAddress{Type: corev1.NodeInternalDNS, Address: i.PrivateName})
	}
	return all
}
