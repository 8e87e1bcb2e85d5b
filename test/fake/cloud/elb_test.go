package cloud_test

import (
	"net/netip"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing/types"
	"github.com/google/go-cmp/cmp"

	"rekindle/test/fake/cloud"
)

// listener returns a TCP listener that maps a load balancer port to an instance port.
func listener(port, to int32) types.Listener {
	return types.Listener{Protocol: aws.String("tcp"), LoadBalancerPort: port, InstanceProtocol: aws.String("tcp"), InstancePort: aws.Int32(to)}
}

// create makes a balancer in the region's subnets and its default security group.
func create(t *testing.T, r *region, name string, listeners ...types.Listener) (*elb.CreateLoadBalancerOutput, error) {
	t.Helper()
	in := &elb.CreateLoadBalancerInput{LoadBalancerName: aws.String(name), Listeners: listeners, SecurityGroups: []string{defaultGroup(t, r)}}
	for _, s := range r.Subnets() {
		in.Subnets = append(in.Subnets, s.ID)
	}
	return r.elb().CreateLoadBalancer(t.Context(), in)
}

// TestLoadBalancer follows the lifecycle of a Service's load balancer.
func TestLoadBalancer(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	var seen [][]cloud.LoadBalancer
	r.Subscribe(cloud.Subscriber{OnBalance: func(all []cloud.LoadBalancer) { seen = append(seen, all) }})
	c, name := r.elb(), aws.String("web")
	i, j := r.launch(t, cloud.InstanceSpec{}), r.launch(t, cloud.InstanceSpec{})

	dns := aws.ToString(must[*elb.CreateLoadBalancerOutput](t)(create(t, r, "web", listener(80, 30080))).DNSName)
	_, err := c.ConfigureHealthCheck(t.Context(), &elb.ConfigureHealthCheckInput{LoadBalancerName: name, HealthCheck: &types.HealthCheck{
		Target: aws.String("HTTP:30081/healthz"), Interval: aws.Int32(10), Timeout: aws.Int32(5), UnhealthyThreshold: aws.Int32(6), HealthyThreshold: aws.Int32(2),
	}})
	check(t, err)
	both := []types.Instance{{InstanceId: aws.String(i.ID)}, {InstanceId: aws.String(j.ID)}}
	_, err = c.RegisterInstancesWithLoadBalancer(t.Context(), &elb.RegisterInstancesWithLoadBalancerInput{LoadBalancerName: name, Instances: both})
	check(t, err)
	left := must[*elb.DeregisterInstancesFromLoadBalancerOutput](t)(c.DeregisterInstancesFromLoadBalancer(t.Context(),
		&elb.DeregisterInstancesFromLoadBalancerInput{LoadBalancerName: name, Instances: both[:1]}))
	equal(t, "instances left", len(left.Instances), 1)
	_, err = c.CreateLoadBalancerListeners(t.Context(), &elb.CreateLoadBalancerListenersInput{LoadBalancerName: name, Listeners: []types.Listener{listener(443, 30443)}})
	check(t, err)
	_, err = c.DeleteLoadBalancerListeners(t.Context(), &elb.DeleteLoadBalancerListenersInput{LoadBalancerName: name, LoadBalancerPorts: []int32{80}})
	check(t, err)

	out := must[*elb.DescribeLoadBalancersOutput](t)(c.DescribeLoadBalancers(t.Context(), &elb.DescribeLoadBalancersInput{LoadBalancerNames: []string{"web"}}))
	x := out.LoadBalancerDescriptions[0]
	equal(t, "name", aws.ToString(x.DNSName), dns)
	equal(t, "zones", len(x.AvailabilityZones), 3)
	equal(t, "subnets", len(x.Subnets), 3)
	equal(t, "security group", x.SecurityGroups[0], defaultGroup(t, r))
	equal(t, "instance", aws.ToString(x.Instances[0].InstanceId), j.ID)
	equal(t, "listeners", len(x.ListenerDescriptions), 1)
	equal(t, "port", x.ListenerDescriptions[0].Listener.LoadBalancerPort, 443)
	equal(t, "health check", aws.ToString(x.HealthCheck.Target), "HTTP:30081/healthz")
	want := []cloud.LoadBalancer{{
		Name: "web", DNSName: dns, Address: r.LoadBalancers()[0].Address, Instances: []string{j.ID},
		Listeners:   []cloud.Listener{{Protocol: "tcp", LoadBalancerPort: 443, InstanceProtocol: "tcp", InstancePort: 30443}},
		HealthCheck: cloud.HealthCheck{Target: "HTTP:30081/healthz", Interval: 10, Timeout: 5, UnhealthyThreshold: 6, HealthyThreshold: 2},
	}}
	r.Settle()
	if diff := cmp.Diff(want, seen[len(seen)-1], cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Error(diff)
	}

	for range 2 { // deletion is idempotent
		_, err = c.DeleteLoadBalancer(t.Context(), &elb.DeleteLoadBalancerInput{LoadBalancerName: name})
		check(t, err)
	}
	r.Settle()
	equal(t, "balancers left", len(seen[len(seen)-1]), 0)
	_, err = c.DescribeLoadBalancers(t.Context(), &elb.DescribeLoadBalancersInput{LoadBalancerNames: []string{"web"}})
	wantCode(t, err, "LoadBalancerNotFound")
}

func TestLoadBalancerRefusals(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	c := r.elb()
	must[*elb.CreateLoadBalancerOutput](t)(create(t, r, "web", listener(80, 30080)))
	_, err := create(t, r, "web", listener(80, 30081))
	wantCode(t, err, "DuplicateLoadBalancerName")
	_, err = create(t, r, "none", []types.Listener{}...)
	wantCode(t, err, "ValidationError")
	_, err = c.CreateLoadBalancer(t.Context(), &elb.CreateLoadBalancerInput{
		LoadBalancerName: aws.String("lost"), Listeners: []types.Listener{listener(80, 30080)}, Subnets: []string{"subnet-1"}})
	wantCode(t, err, "SubnetNotFound")
	_, err = c.CreateLoadBalancer(t.Context(), &elb.CreateLoadBalancerInput{
		LoadBalancerName: aws.String("open"), Listeners: []types.Listener{listener(80, 30080)}, Subnets: []string{r.Subnets()[0].ID}, SecurityGroups: []string{"sg-1"}})
	wantCode(t, err, "InvalidSecurityGroup")
	_, err = c.CreateLoadBalancerListeners(t.Context(), &elb.CreateLoadBalancerListenersInput{
		LoadBalancerName: aws.String("web"), Listeners: []types.Listener{listener(80, 30081)}})
	wantCode(t, err, "DuplicateListener")
	_, err = c.RegisterInstancesWithLoadBalancer(t.Context(), &elb.RegisterInstancesWithLoadBalancerInput{
		LoadBalancerName: aws.String("web"), Instances: []types.Instance{{InstanceId: aws.String("i-1")}}})
	wantCode(t, err, "InvalidInstance")
}

func TestLoadBalancerAttributes(t *testing.T) {
	r := newRegion(t, cloud.Options{})
	c, name := r.elb(), aws.String("web")
	must[*elb.CreateLoadBalancerOutput](t)(create(t, r, "web", listener(80, 30080)))
	_, err := c.ModifyLoadBalancerAttributes(t.Context(), &elb.ModifyLoadBalancerAttributesInput{
		LoadBalancerName: name, LoadBalancerAttributes: &types.LoadBalancerAttributes{ConnectionDraining: &types.ConnectionDraining{Enabled: true}}})
	check(t, err)
	out := must[*elb.DescribeLoadBalancerAttributesOutput](t)(c.DescribeLoadBalancerAttributes(t.Context(), &elb.DescribeLoadBalancerAttributesInput{LoadBalancerName: name}))
	equal(t, "draining", out.LoadBalancerAttributes.ConnectionDraining.Enabled, true)
	equal(t, "seconds of draining", aws.ToInt32(out.LoadBalancerAttributes.ConnectionDraining.Timeout), 300)
	equal(t, "idle seconds", aws.ToInt32(out.LoadBalancerAttributes.ConnectionSettings.IdleTimeout), 60)
}
