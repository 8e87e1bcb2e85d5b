package versions

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rekindle/agent/config"
)

// Networks are the settings that running workloads depend on, such as Service addresses and the cluster domain.
type Networks struct {
	Services []string `json:"services"`
	Pods     []string `json:"pods"`
	DNS      []string `json:"dns"`
	Domain   string   `json:"domain"`

	EtcdPrefix string `json:"etcdPrefix,omitempty"` // "" if an earlier release wrote the record
}

// NetworksOf returns the networks of a configuration.
func NetworksOf(k config.Kubernetes) Networks {
	return Networks{Services: k.ServiceCIDRs, Pods: k.PodCIDRs, DNS: k.ClusterDNS, Domain: k.ClusterDomain, EtcdPrefix: prefixOf(k)}
}

// Keep reverts the fields that a cluster with these networks cannot change.
func (n Networks) Keep(k *config.Kubernetes) {
	n.restrict(k)
	n.restrictPrefix(k)
}

// restrict reverts the settings that a running cluster cannot change, and returns an error for each.
func (n Networks) restrict(k *config.Kubernetes) (refused []error) {
	if n.Domain != "" && k.ClusterDomain != n.Domain {
		refused = append(refused, fmt.Errorf("kubernetes.clusterDomain %s: running pods resolve names in %s: restore that value", k.ClusterDomain, n.Domain))
		k.ClusterDomain = n.Domain
	}
	if !slices.EqualFunc(n.Services, k.ServiceCIDRs, equal) && !extends(k.ServiceCIDRs, n.Services, equal) {
		refused = append(refused, fmt.Errorf("kubernetes.serviceCIDRs %s: existing Services have addresses in %s: restore that value, "+
			"optionally followed by a network of the other IP family", strings.Join(k.ServiceCIDRs, ", "), strings.Join(n.Services, ", ")))
		if slices.ContainsFunc(k.ClusterDNS, func(server string) bool { return within(server, k.ServiceCIDRs) }) {
			k.ClusterDNS = n.DNS
		}
		k.ServiceCIDRs = n.Services
	}
	if !extends(k.PodCIDRs, n.Pods, contains) {
		refused = append(refused, fmt.Errorf("kubernetes.podCIDRs %s: nodes have networks in %s, and the controller manager does not start "+
			"without them: restore that value, or set a larger network that contains it", strings.Join(k.PodCIDRs, ", "), strings.Join(n.Pods, ", ")))
		k.PodCIDRs = n.Pods
	}
	return refused
}

// extends reports whether the new networks cover the old ones, in order. The second IP family may be added or removed.
func extends(now, was []string, covers func(now, was string) bool) bool {
	if len(was) == 0 {
		return true
	}
	if len(now) == 0 || !covers(now[0], was[0]) {
		return false
	}
	return len(now) < 2 || len(was) < 2 || covers(now[1], was[1])
}

func equal(now, was string) bool {
	a, errA := netip.ParsePrefix(now)
	b, errB := netip.ParsePrefix(was)
	return errA == nil && errB == nil && a.Masked() == b.Masked()
}

func contains(now, was string) bool {
	a, errA := netip.ParsePrefix(now)
	b, errB := netip.ParsePrefix(was)
	return errA == nil && errB == nil && a.Bits() <= b.Bits() && a.Contains(b.Addr())
}

func within(address string, networks []string) bool {
	a, err := netip.ParseAddr(address)
	return err == nil && slices.ContainsFunc(networks, func(text string) bool {
		p, err := netip.ParsePrefix(text)
		return err == nil && p.Contains(a)
	})
}
