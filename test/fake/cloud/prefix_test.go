package cloud_test

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/test/fake/cloud"
)

// An interface's prefixes come from its subnet, appear in EC2 and IMDS, and are unavailable to later launches.
func TestPrefixes(t *testing.T) {
	subnet := cloud.Subnet{ID: "subnet-1", CIDR: netip.MustParsePrefix("10.20.1.0/26"), CIDR6: netip.MustParsePrefix("2001:db8:0:1::/64")}
	r := newRegion(t, cloud.Options{Subnets: []cloud.Subnet{subnet}})
	run := func(four, six int32) (*ec2.RunInstancesOutput, error) {
		return r.ec2().RunInstances(t.Context(), &ec2.RunInstancesInput{
			MinCount: aws.Int32(1), MaxCount: aws.Int32(1), InstanceType: "t3.medium", ImageId: aws.String("ami-1"),
			NetworkInterfaces: []types.InstanceNetworkInterfaceSpecification{{
				DeviceIndex: aws.Int32(0), SubnetId: aws.String("subnet-1"), Ipv4PrefixCount: aws.Int32(four), Ipv6PrefixCount: aws.Int32(six),
			}},
		})
	}
	instance := must[*ec2.RunInstancesOutput](t)(run(2, 1)).Instances[0]
	id := aws.ToString(instance.InstanceId)
	var shown []string
	for _, p := range instance.NetworkInterfaces[0].Ipv4Prefixes {
		shown = append(shown, aws.ToString(p.Ipv4Prefix))
	}
	equal(t, "DescribeInstances", strings.Join(shown, " "), "10.20.1.32/28 10.20.1.16/28")
	interfaces := "network/interfaces/macs/" + r.Instance(id).MAC + "/"
	equal(t, "ipv4-prefix", metadata(t, r.imds(t, id), interfaces+"ipv4-prefix"), "10.20.1.32/28\n10.20.1.16/28")
	equal(t, "ipv6-prefix", metadata(t, r.imds(t, id), interfaces+"ipv6-prefix"), "2001:db8:0:1:1::/80")

	_, err := run(1, 0)
	wantCode(t, err, "InsufficientCidrBlocks")
	r.Terminate(id)
	must[*ec2.RunInstancesOutput](t)(run(1, 2))
}
