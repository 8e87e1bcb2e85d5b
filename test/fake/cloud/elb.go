package cloud

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
)

// elbOperations covers Classic Load Balancers, which the AWS cloud controller creates for Services.
var elbOperations = map[string]operation{
	"ConfigureHealthCheck":                configureHealthCheck,
	"CreateLoadBalancer":                  createLoadBalancer,
	"CreateLoadBalancerListeners":         createLoadBalancerListeners,
	"DeleteLoadBalancer":                  deleteLoadBalancer,
	"DeleteLoadBalancerListeners":         deleteLoadBalancerListeners,
	"DeregisterInstancesFromLoadBalancer": deregisterInstances,
	"DescribeLoadBalancerAttributes":      describeLoadBalancerAttributes,
	"DescribeLoadBalancers":               describeLoadBalancers,
	"ModifyLoadBalancerAttributes":        modifyLoadBalancerAttributes,
	"RegisterInstancesWithLoadBalancer":   registerInstances,
}

type xmlBalancedInstance struct {
	ID string `xml:"InstanceId"`
}

type xmlListener struct{ Listener Listener }

type xmlLoadBalancer struct {
	Name           string `xml:"LoadBalancerName"`
	DNSName        string
	Scheme         string
	VpcID          string                `xml:"VPCId"`
	Created        string                `xml:"CreatedTime"`
	Zones          []string              `xml:"AvailabilityZones>member"`
	Subnets        []string              `xml:"Subnets>member"`
	SecurityGroups []string              `xml:"SecurityGroups>member"`
	Listeners      []xmlListener         `xml:"ListenerDescriptions>member"`
	Instances      []xmlBalancedInstance `xml:"Instances>member"`
	HealthCheck    HealthCheck
}

func balancedInstances(ids []string) (all []xmlBalancedInstance) {
	for _, id := range ids {
		all = append(all, xmlBalancedInstance{id})
	}
	return all
}

// balancer looks up a load balancer by name.
func (a *call) balancer(name string) (*balancer, error) {
	if b := a.balancers[name]; b != nil {
		return b, nil
	}
	return nil, errorf(400, "LoadBalancerNotFound", "There is no ACTIVE Load Balancer named '%s'", name)
}

func (a *call) namedBalancer() (*balancer, error) { return a.balancer(a.form.get("LoadBalancerName")) }

func describeLoadBalancers(a *call) (any, error) {
	names := a.form.list("LoadBalancerNames.member")
	if len(names) == 0 {
		names = slices.Sorted(maps.Keys(a.balancers))
	}
	var all []xmlLoadBalancer
	for _, name := range names {
		b, err := a.balancer(name)
		if err != nil {
			return nil, err
		}
		x := xmlLoadBalancer{
			Name: name, DNSName: b.DNSName, Scheme: b.scheme, VpcID: vpcID, Created: timestamp(b.created), Subnets: b.subnets,
			SecurityGroups: b.securityGroups, Instances: balancedInstances(b.Instances), HealthCheck: b.HealthCheck,
		}
		for _, s := range a.subnets {
			if slices.Contains(b.subnets, s.ID) {
				x.Zones = append(x.Zones, s.Zone)
			}
		}
		for _, l := range b.Listeners {
			x.Listeners = append(x.Listeners, xmlListener{l})
		}
		all = append(all, x)
	}
	size, err := a.form.integer("PageSize", 400)
	if err != nil {
		return nil, err
	}
	items, next, err := page(a, all, size, a.form.get("Marker"))
	return struct {
		Balancers  []xmlLoadBalancer `xml:"LoadBalancerDescriptions>member"`
		NextMarker string            `xml:",omitempty"`
	}{items, next}, err
}

// createLoadBalancer rejects any duplicate name. AWS accepts one if all other parameters match.
func createLoadBalancer(a *call) (any, error) {
	name, subnets, groups := a.form.get("LoadBalancerName"), a.form.list("Subnets.member"), a.form.list("SecurityGroups.member")
	listeners, err := a.form.listeners()
	switch {
	case err != nil:
		return nil, err
	case a.balancers[name] != nil:
		return nil, errorf(400, "DuplicateLoadBalancerName", "Load Balancer named '%s' already exists and it is configured with different parameters.", name)
	case len(subnets) == 0:
		return nil, errorf(400, "ValidationError", "Either AvailabilityZones or SubnetIds must be specified")
	}
	for _, id := range subnets {
		if _, err := a.subnet(id, ""); err != nil {
			return nil, errorf(400, "SubnetNotFound", "The subnet ID '%s' does not exist", id)
		}
	}
	for _, id := range groups {
		if a.firewall[id] == nil {
			return nil, errorf(400, "InvalidSecurityGroup", "One or more security groups are invalid")
		}
	}
	b, err := a.addBalancer(name, a.form.get("Scheme"), subnets)
	if err != nil {
		return nil, err
	}
	b.Listeners, b.securityGroups = listeners, groups
	b.HealthCheck.Target = fmt.Sprintf("TCP:%d", listeners[0].InstancePort)
	a.emitBalance()
	return struct{ DNSName string }{b.DNSName}, nil
}

// deleteLoadBalancer succeeds even if the load balancer does not exist, as on AWS.
func deleteLoadBalancer(a *call) (any, error) {
	if b := a.balancers[a.form.get("LoadBalancerName")]; b != nil {
		delete(a.balancers, b.Name)
		b.subnet.free(b.Address)
		a.emitBalance()
	}
	return struct{}{}, nil
}

// listeners parses the request's listeners. At least one is required.
func (p params) listeners() (all []Listener, err error) {
	for n := 1; n == 1 || p.has(fmt.Sprintf("Listeners.member.%d.Protocol", n)); n++ {
		of := fmt.Sprintf("Listeners.member.%d.", n)
		l := Listener{Protocol: p.get(of + "Protocol"), InstanceProtocol: p.get(of + "InstanceProtocol")}
		if l.LoadBalancerPort, err = strconv.Atoi(p.get(of + "LoadBalancerPort")); err == nil {
			l.InstancePort, err = strconv.Atoi(p.get(of + "InstancePort"))
		}
		if err != nil {
			return nil, errorf(400, "ValidationError", "A listener needs a port, and a port of its instances")
		}
		all = append(all, l)
	}
	return all, nil
}

func createLoadBalancerListeners(a *call) (any, error) {
	b, err := a.namedBalancer()
	if err != nil {
		return nil, err
	}
	listeners, err := a.form.listeners()
	if err != nil {
		return nil, err
	}
	for _, l := range listeners {
		if slices.ContainsFunc(b.Listeners, func(other Listener) bool { return other.LoadBalancerPort == l.LoadBalancerPort }) {
			return nil, errorf(400, "DuplicateListener", "A listener already exists for %s with LoadBalancerPort %d, but with a different InstancePort, Protocol, or SSLCertificateId",
				b.Name, l.LoadBalancerPort)
		}
	}
	b.Listeners = append(b.Listeners, listeners...)
	a.emitBalance()
	return struct{}{}, nil
}

func deleteLoadBalancerListeners(a *call) (any, error) {
	b, err := a.namedBalancer()
	if err != nil {
		return nil, err
	}
	ports := a.form.list("LoadBalancerPorts.member")
	b.Listeners = slices.DeleteFunc(b.Listeners, func(l Listener) bool { return slices.Contains(ports, strconv.Itoa(l.LoadBalancerPort)) })
	a.emitBalance()
	return struct{}{}, nil
}
