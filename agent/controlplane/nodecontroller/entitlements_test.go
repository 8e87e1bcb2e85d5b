package nodecontroller

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/aws"
	"rekindle/agent/discovery/grant"
	"rekindle/agent/join"
)

// A kubelet writes its own Node, so an entitlement has only what EC2 confirms.
func TestEntitlements(t *testing.T) {
	own, second, six := netip.MustParseAddr("10.0.0.9"), netip.MustParseAddr("10.0.0.19"), netip.MustParseAddr("fd00::9")
	instance := func(id, state string, addresses ...netip.Addr) *instanceQuery {
		return &instanceQuery{instance: Instance{Instance: join.Instance{ID: id, State: aws.InstanceState(state),
			Names: []string{id, "host-" + id}, Addresses: addresses}}}
	}
	c := &Controller{EC2: &EC2{Region: "cn-north-1"}, queries: map[string]*instanceQuery{
		"i-09": instance("i-09", running, own, six, second), "i-01": instance("i-01", running), "i-02": instance("i-02", terminated), "i-03": {},
	}}
	nodes := map[string]*corev1.Node{}
	register := func(name, id string, created int64, pods string, addresses ...string) {
		n := &corev1.Node{Spec: corev1.NodeSpec{ProviderID: "aws:///cn-north-1a/" + id, PodCIDRs: []string{pods}}}
		n.Name, n.CreationTimestamp.Time = name, time.Unix(created, 0)
		for _, a := range addresses {
			n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: a})
		}
		nodes[name] = n
	}
	register("i-09", "i-09", 2, "10.244.9.0/24", "10.0.0.1", "fd00::9", "10.0.0.9", "10.0.0.19")
	register("host-i-09", "i-09", 1, "10.244.8.0/24", "10.0.0.9") // its name before
	register("impostor", "i-01", 3, "10.244.7.0/24", "10.0.0.9")
	register("i-02", "i-02", 1, "10.244.2.0/24")
	register("i-03", "i-03", 1, "10.244.3.0/24") // EC2 has not answered yet

	want := map[string]grant.Entitlement{
		"i-09": {Registered: time.Unix(2, 0), Addresses: []netip.Addr{six, own}, Pods: []netip.Prefix{netip.MustParsePrefix("10.244.9.0/24")}},
		"i-02": {Terminated: true},
	}
	if diff := cmp.Diff(want, c.entitlements(nodes), cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// An instance with an ended one's address keeps its Node Ready, and gets its pod network.
func TestEntitlementOfAnInheritedNode(t *testing.T) {
	const name = "ip-10-0-0-9.cn-north-1.compute.internal"
	node := newNode(name, true)
	node.Spec.ProviderID, node.Spec.PodCIDRs = "aws:///cn-north-1a/i-01", []string{"10.244.9.0/24"}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "10.0.0.9"}}
	nodes := map[string]*corev1.Node{name: node}

	for _, state := range []types.InstanceStateName{terminated, ""} {
		fake := &region{states: map[string]types.InstanceStateName{"i-05": running, "i-01": state}}
		describe := func(ctx context.Context, in *ec2.DescribeInstancesInput, _ ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
			out, err := fake.describe(ctx, in)
			if in.Filters[0].Values[0] == name {
				out.Reservations[0].Instances = []types.Instance{
					{InstanceId: new("i-02"), PrivateIpAddress: new("10.0.0.9"), State: &types.InstanceState{Name: running}},
				}
			}
			return out, err
		}
		c := &Controller{
			EC2: &EC2{Describe: describe, Self: "i-05", Region: "cn-north-1"}, queries: map[string]*instanceQuery{},
			Silent: func() map[string]bool { return nil },
		}

		c.refreshInstances(t.Context(), nodes)
		if got := c.entitlements(nodes); !got["i-01"].Terminated || len(got["i-02"].Pods) != 1 || len(got["i-02"].Addresses) != 1 {
			t.Errorf("the old instance is %q: got the entitlements %+v, want the network for i-02", state, got)
		}
	}
}
