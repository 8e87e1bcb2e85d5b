package doctor

import (
	"context"
	"slices"
	"strings"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/aws"
)

// ExampleInstanceType is the default of the Terraform module's examples.
const ExampleInstanceType = "m6i.large"

// exampleZones is how many of the region's zones the examples take, in the order of their names. The small one takes the first.
const exampleZones = 3

const anotherType = "choose another type with --instance-type, and give it to the example as instance_type"

// checkInstanceType checks that the examples' zones offer a type, and that AWS encrypts its traffic.
func checkInstanceType(ctx context.Context, clients *aws.Clients, name string) []Finding {
	zones, err := firstZones(ctx, clients)
	if err != nil {
		return notChecked("ec2:DescribeAvailabilityZones", err)
	}
	offered, err := zonesThatOffer(ctx, clients, name)
	if err != nil {
		return notChecked("ec2:DescribeInstanceTypeOfferings", err)
	}

	lacking := slices.DeleteFunc(slices.Clone(zones), func(zone string) bool { return slices.Contains(offered, zone) })
	switch {
	case len(offered) == 0:
		return problem(Failed, anotherType, "%s does not offer %s", clients.Region(), name)
	case len(lacking) > 0 && lacking[0] == zones[0]:
		return problem(Failed, anotherType, "%s is not offered in %s, which all examples use", name, lacking[0])
	case len(lacking) > 0:
		return problem(Warning, anotherType, "%s is not offered in %s, so only the small example works", name, strings.Join(lacking, " or "))
	}

	found, err := clients.EC2().DescribeInstanceTypes(ctx, &ec2.DescribeInstanceTypesInput{InstanceTypes: []types.InstanceType{types.InstanceType(name)}})
	if err != nil {
		return notChecked("ec2:DescribeInstanceTypes", err)
	}
	if !slices.ContainsFunc(found.InstanceTypes, encryptsTraffic) {
		return problem(Warning, anotherType, "AWS does not encrypt the traffic between instances of %s", name)
	}
	return passed("%s is offered in %s, and AWS encrypts its traffic", name, strings.Join(zones, ", "))
}

func encryptsTraffic(t types.InstanceTypeInfo) bool {
	return t.NetworkInfo != nil && sdk.ToBool(t.NetworkInfo.EncryptionInTransitSupported)
}

// firstZones returns the zones that terraform/modules/vpc chooses.
func firstZones(ctx context.Context, clients *aws.Clients) (names []string, err error) {
	ordinary := types.Filter{Name: new("opt-in-status"), Values: []string{"opt-in-not-required"}}
	found, err := clients.EC2().DescribeAvailabilityZones(ctx, &ec2.DescribeAvailabilityZonesInput{Filters: []types.Filter{ordinary}})
	if err != nil {
		return nil, err
	}

	for _, zone := range found.AvailabilityZones {
		names = append(names, sdk.ToString(zone.ZoneName))
	}
	slices.Sort(names)
	return names[:min(len(names), exampleZones)], nil
}

// zonesThatOffer uses no paginator, whose interface would link all of EC2's operations into the program.
func zonesThatOffer(ctx context.Context, clients *aws.Clients, name string) (zones []string, err error) {
	request := &ec2.DescribeInstanceTypeOfferingsInput{
		LocationType: types.LocationTypeAvailabilityZone,
		Filters:      []types.Filter{{Name: new("instance-type"), Values: []string{name}}},
	}
	for {
		page, err := clients.EC2().DescribeInstanceTypeOfferings(ctx, request)
		if err != nil {
			return nil, err
		}

		for _, offering := range page.InstanceTypeOfferings {
			zones = append(zones, sdk.ToString(offering.Location))
		}
		if sdk.ToString(page.NextToken) == "" {
			return zones, nil
		}
		request.NextToken = page.NextToken
	}
}
