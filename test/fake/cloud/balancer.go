package cloud

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// LoadBalancer forwards no traffic itself: a lab listens on its address in response to OnBalance.
type LoadBalancer struct {
	Type        string // "" for a classic one. Route has the targets of the types "application" and "network"
	Name        string
	DNSName     string
	Address     netip.Addr // address behind DNSName, in the first subnet
	Listeners   []Listener
	HealthCheck HealthCheck
	Instances   []string // registered, whether they are healthy or not
}

// Listener maps a load balancer port to an instance port.
type Listener struct {
	Protocol         string
	LoadBalancerPort int
	InstanceProtocol string
	InstancePort     int
}

// HealthCheck mirrors the API type. Target is TCP:PORT, SSL:PORT, HTTP:PORT/PATH or HTTPS:PORT/PATH. Times are in seconds.
type HealthCheck struct {
	Target                               string
	Interval, Timeout                    int
	UnhealthyThreshold, HealthyThreshold int
}

// balancer extends LoadBalancer with fields that only the API exposes.
type balancer struct {
	LoadBalancer
	scheme         string
	created        time.Time
	subnets        []string
	securityGroups []string
	attributes     attributes
	subnet         *Subnet // contains Address
}

// addBalancer creates a load balancer with AWS's defaults and reserves its address.
func (c *Cloud) addBalancer(name, scheme string, subnets []string) (*balancer, error) {
	subnet, err := c.subnet(subnets[0], "")
	if err != nil {
		return nil, err
	}
	address, err := subnet.take(netip.Addr{})
	if err != nil {
		return nil, err
	}
	b := &balancer{
		LoadBalancer: LoadBalancer{
			Name: name, Address: address, HealthCheck: HealthCheck{Interval: 30, Timeout: 5, UnhealthyThreshold: 2, HealthyThreshold: 10},
			DNSName: fmt.Sprintf("%s-%d.%s.elb.%s", name, 1_000_000_000+c.rand.Uint32N(1_000_000_000), c.opts.Region, c.partition.domain),
		},
		scheme: cmp.Or(scheme, "internet-facing"), created: c.now(), subnets: subnets, subnet: subnet,
		attributes: attributes{"false", "false", "false", "300", "60"},
	}
	if scheme == "internal" {
		b.DNSName = "internal-" + b.DNSName
	}
	c.balancers[name] = b
	return b, nil
}

// LoadBalancers returns all load balancers: the classic ones by name, and then the others.
func (c *Cloud) LoadBalancers() []LoadBalancer {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.loadBalancers()
}

func (c *Cloud) loadBalancers() (all []LoadBalancer) {
	for _, name := range slices.Sorted(maps.Keys(c.balancers)) {
		b := c.balancers[name].LoadBalancer
		b.Listeners, b.Instances = slices.Clone(b.Listeners), slices.Clone(b.Instances)
		all = append(all, b)
	}

	for _, b := range c.elb.balancers {
		shown := LoadBalancer{Type: b.Type, Name: b.Name, DNSName: b.DNSName, Address: b.address}
		for _, l := range where(c.elb.listeners, func(l *listenerV2) bool { return l.Balancer == b.ARN }) {
			shown.Listeners = append(shown.Listeners, Listener{Protocol: l.Protocol, LoadBalancerPort: l.Port})
		}
		all = append(all, shown)
	}
	return all
}
