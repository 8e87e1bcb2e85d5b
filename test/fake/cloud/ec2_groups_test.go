package cloud_test

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/test/fake/cloud"
)

// groups returns the security groups that match the filters.
func groups(t *testing.T, r *region, filters ...types.Filter) []types.SecurityGroup {
	t.Helper()
	return must[*ec2.DescribeSecurityGroupsOutput](t)(r.ec2().DescribeSecurityGroups(t.Context(), &ec2.DescribeSecurityGroupsInput{Filters: filters})).SecurityGroups
}

// defaultGroup returns the id of the security group that all instances belong to.
func defaultGroup(t *testing.T, r *region) string {
	t.Helper()
	return aws.ToString(groups(t, r, where("group-name", "default"))[0].GroupId)
}

func TestSecurityGroups(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	c, instances := r.ec2(), aws.String(defaultGroup(t, r))
	in := &ec2.CreateSecurityGroupInput{GroupName: aws.String("web"), Description: aws.String("of a balancer"), TagSpecifications: []types.TagSpecification{
		{ResourceType: types.ResourceTypeSecurityGroup, Tags: []types.Tag{{Key: aws.String("KubernetesCluster"), Value: aws.String("demo")}}},
	}}
	id := must[*ec2.CreateSecurityGroupOutput](t)(c.CreateSecurityGroup(t.Context(), in)).GroupId
	_, err := c.CreateSecurityGroup(t.Context(), in)
	wantCode(t, err, "InvalidGroup.Duplicate")

	// Two CIDRs on the same port form one permission.
	http := types.IpPermission{IpProtocol: aws.String("tcp"), FromPort: aws.Int32(80), ToPort: aws.Int32(80),
		IpRanges: []types.IpRange{{CidrIp: aws.String("192.0.2.0/24")}, {CidrIp: aws.String("198.51.100.0/24")}}}
	allow := &ec2.AuthorizeSecurityGroupIngressInput{GroupId: id, IpPermissions: []types.IpPermission{http}}
	_, err = c.AuthorizeSecurityGroupIngress(t.Context(), allow)
	check(t, err)
	_, err = c.AuthorizeSecurityGroupIngress(t.Context(), allow)
	wantCode(t, err, "InvalidPermission.Duplicate")
	found := groups(t, r, where("tag:KubernetesCluster", "demo"))[0]
	equal(t, "permissions", len(found.IpPermissions), 1)
	equal(t, "networks", len(found.IpPermissions[0].IpRanges), 2)

	// The balancer's group cannot be deleted while the instances' group refers to it.
	all := []types.IpPermission{{IpProtocol: aws.String("-1"), UserIdGroupPairs: []types.UserIdGroupPair{{GroupId: id}}}}
	_, err = c.AuthorizeSecurityGroupIngress(t.Context(), &ec2.AuthorizeSecurityGroupIngressInput{GroupId: instances, IpPermissions: all})
	check(t, err)
	equal(t, "who lets it in", aws.ToString(groups(t, r, where("ip-permission.group-id", aws.ToString(id)))[0].GroupId), *instances)
	_, err = c.DeleteSecurityGroup(t.Context(), &ec2.DeleteSecurityGroupInput{GroupId: id})
	wantCode(t, err, "DependencyViolation")
	revoke := &ec2.RevokeSecurityGroupIngressInput{GroupId: instances, IpPermissions: all}
	_, err = c.RevokeSecurityGroupIngress(t.Context(), revoke)
	check(t, err)
	_, err = c.RevokeSecurityGroupIngress(t.Context(), revoke)
	wantCode(t, err, "InvalidPermission.NotFound")
	_, err = c.DeleteSecurityGroup(t.Context(), &ec2.DeleteSecurityGroupInput{GroupId: id})
	check(t, err)
	_, err = c.DescribeSecurityGroups(t.Context(), &ec2.DescribeSecurityGroupsInput{GroupIds: []string{aws.ToString(id)}})
	wantCode(t, err, "InvalidGroup.NotFound")
}

// TestSubnets discovers subnets for a load balancer the way the cloud controller does.
func TestSubnets(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	c := r.ec2()
	want := r.Subnets()[1]
	check(t, r.SetTags(want.ID, map[string]string{"kubernetes.io/role/elb": "1"}))
	subnets := must[*ec2.DescribeSubnetsOutput](t)(c.DescribeSubnets(t.Context(), &ec2.DescribeSubnetsInput{Filters: []types.Filter{where("tag-key", "kubernetes.io/role/elb")}})).Subnets
	equal(t, "subnets", len(subnets), 1)
	equal(t, "subnet", aws.ToString(subnets[0].SubnetId), want.ID)
	equal(t, "zone", aws.ToString(subnets[0].AvailabilityZone), want.Zone)
	_, err := c.DescribeSubnets(t.Context(), &ec2.DescribeSubnetsInput{SubnetIds: []string{"subnet-1"}})
	wantCode(t, err, "InvalidSubnetID.NotFound")

	tables := must[*ec2.DescribeRouteTablesOutput](t)(c.DescribeRouteTables(t.Context(), &ec2.DescribeRouteTablesInput{
		Filters: []types.Filter{where("vpc-id", aws.ToString(subnets[0].VpcId))}})).RouteTables
	equal(t, "main table", aws.ToBool(tables[0].Associations[0].Main), true)
	if gateway := aws.ToString(tables[0].Routes[1].GatewayId); !strings.HasPrefix(gateway, "igw-") {
		t.Errorf("the default route leads to %q, not to an internet gateway", gateway)
	}
}
