package cloud

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// elbv2Operations covers the Application and Network Load Balancers that the AWS Load Balancer Controller makes, without TLS.
var elbv2Operations = map[string]operation{
	"CreateListener":                 createListener,
	"CreateLoadBalancer":             createBalancerV2,
	"CreateRule":                     createRule,
	"CreateTargetGroup":              createTargetGroup,
	"DeleteListener":                 deleteListener,
	"DeleteLoadBalancer":             deleteBalancerV2,
	"DeleteRule":                     deleteRule,
	"DeleteTargetGroup":              deleteTargetGroup,
	"DeregisterTargets":              deregisterTargets,
	"DescribeListenerAttributes":     attributesOf("ListenerArn"),
	"DescribeListeners":              describeListeners,
	"DescribeLoadBalancerAttributes": attributesOf("LoadBalancerArn"),
	"DescribeLoadBalancers":          describeBalancersV2,
	"DescribeRules":                  describeRules,
	"DescribeTags":                   describeTagsV2,
	"DescribeTargetGroupAttributes":  attributesOf("TargetGroupArn"),
	"DescribeTargetGroups":           describeTargetGroups,
	"DescribeTargetHealth":           describeTargetHealth,
	"ModifyListenerAttributes":       attributesOf("ListenerArn"),
	"ModifyLoadBalancerAttributes":   attributesOf("LoadBalancerArn"),
	"ModifyTargetGroupAttributes":    attributesOf("TargetGroupArn"),
	"RegisterTargets":                registerTargets,
}

// elbv2 is the state of that API.
type elbv2 struct {
	balancers        []*balancerV2
	listeners        []*listenerV2
	rules            []*listenerRule
	groups           []*targetGroup
	tags, attributes map[string]map[string]string // by ARN
}

type balancerV2 struct {
	ARN            string `xml:"LoadBalancerArn"`
	Name           string `xml:"LoadBalancerName"`
	DNSName        string
	Type, Scheme   string
	AddressType    string       `xml:"IpAddressType"`
	VpcID          string       `xml:"VpcId"`
	State          string       `xml:"State>Code"`
	SecurityGroups []string     `xml:"SecurityGroups>member"`
	Zones          []zoneSubnet `xml:"AvailabilityZones>member"`

	address netip.Addr
	subnet  *Subnet // contains address
}

type zoneSubnet struct {
	ZoneName string
	SubnetID string `xml:"SubnetId"`
}

type keyValue struct{ Key, Value string }

func keyValues(m map[string]string) (all []keyValue) {
	for _, key := range slices.Sorted(maps.Keys(m)) {
		all = append(all, keyValue{key, m[key]})
	}
	return all
}

// where returns the items that match.
func where[T any](items []T, matches func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return !matches(item) })
}

// newARN registers a resource with the request's tags.
func (a *call) newARN(path string) string {
	arn := a.arn("elasticloadbalancing", a.opts.Region, fmt.Sprintf("%s/%016x", path, a.rand.Uint64()))
	a.elb.tags[arn], a.elb.attributes[arn] = a.form.tags("Tags.member"), map[string]string{}
	return arn
}

// exist returns the API's error for the first ARN that names no resource.
func (e *elbv2) exist(arns ...string) error {
	for _, arn := range arns {
		if e.tags[arn] != nil {
			continue
		}
		for part, kind := range map[string]string{":loadbalancer/": "LoadBalancer", ":listener/": "Listener", ":listener-rule/": "Rule", ":targetgroup/": "TargetGroup"} {
			if strings.Contains(arn, part) {
				return errorf(400, kind+"NotFound", "'%s' not found", arn)
			}
		}
		return errorf(400, "ValidationError", "'%s' is not a valid ARN", arn)
	}
	return nil
}

type xmlBalancersV2 struct {
	All []*balancerV2 `xml:"LoadBalancers>member"`
}

func createBalancerV2(a *call) (any, error) {
	var request struct {
		Subnets []string `xml:"SubnetMappings>member>SubnetId"`
	}
	b := &balancerV2{Name: a.form.get("Name"), Type: "application", Scheme: "internet-facing", AddressType: "ipv4", VpcID: vpcID, State: "active"}
	if err := cmp.Or(a.form.decode(b), a.form.decode(&request)); err != nil {
		return nil, err
	}
	for _, id := range append(request.Subnets, a.form.list("Subnets.member")...) {
		subnet, err := a.subnet(id, "")
		if err != nil {
			return nil, errorf(400, "SubnetNotFound", "The subnet ID '%s' is not valid", id)
		}
		b.subnet, b.Zones = subnet, append(b.Zones, zoneSubnet{subnet.Zone, id})
	}

	switch {
	case len(b.Zones) == 0, b.Type == "application" && len(b.Zones) < 2:
		return nil, errorf(400, "ValidationError", "At least two subnets in two different Availability Zones must be specified")
	case slices.ContainsFunc(a.elb.balancers, func(other *balancerV2) bool { return other.Name == b.Name }):
		return nil, errorf(400, "DuplicateLoadBalancerName", "A load balancer with the same name '%s' exists, but with different settings", b.Name)
	}

	address, err := b.subnet.take(netip.Addr{})
	if err != nil {
		return nil, err
	}
	b.address, b.ARN = address, a.newARN("loadbalancer/"+b.Type[:3]+"/"+b.Name)
	b.DNSName = fmt.Sprintf("%s-%d.%s.elb.%s", b.Name, a.rand.Uint32(), a.opts.Region, a.partition.domain)
	a.elb.balancers = append(a.elb.balancers, b)
	a.emitBalance()
	return xmlBalancersV2{[]*balancerV2{b}}, nil
}

func describeBalancersV2(a *call) (any, error) {
	arns := a.form.list("LoadBalancerArns.member")
	found := where(a.elb.balancers, func(b *balancerV2) bool { return len(arns) == 0 || slices.Contains(arns, b.ARN) })
	return xmlBalancersV2{found}, a.elb.exist(arns...)
}

// deleteBalancerV2 deletes its listeners too. It succeeds if there is no such load balancer.
func deleteBalancerV2(a *call) (any, error) {
	arn := a.form.get("LoadBalancerArn")
	for _, b := range where(a.elb.balancers, func(b *balancerV2) bool { return b.ARN == arn }) {
		b.subnet.free(b.address)
	}
	a.elb.balancers = slices.DeleteFunc(a.elb.balancers, func(b *balancerV2) bool { return b.ARN == arn })
	delete(a.elb.tags, arn)
	a.removeListeners(func(l *listenerV2) bool { return l.Balancer == arn })
	return struct{}{}, nil
}

func describeTagsV2(a *call) (any, error) {
	type description struct {
		ARN  string     `xml:"ResourceArn"`
		Tags []keyValue `xml:"Tags>member"`
	}
	var out struct {
		All []description `xml:"TagDescriptions>member"`
	}
	arns := a.form.list("ResourceArns.member")
	for _, arn := range arns {
		out.All = append(out.All, description{arn, keyValues(a.elb.tags[arn])})
	}
	return out, a.elb.exist(arns...)
}

// attributesOf returns the operation that sets the request's attributes, if it has any, and lists them all.
func attributesOf(parameter string) operation {
	return func(a *call) (any, error) {
		arn := a.form.get(parameter)
		if err := a.elb.exist(arn); err != nil {
			return nil, err
		}
		maps.Copy(a.elb.attributes[arn], a.form.tags("Attributes.member"))
		return struct {
			All []keyValue `xml:"Attributes>member"`
		}{keyValues(a.elb.attributes[arn])}, nil
	}
}
