package region

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"rekindle/agent/config"
	"rekindle/operator/doctor/ports"
	"rekindle/test/fake/vpc"
)

// securityGroups returns the rules of the Terraform module, which is generated from the same ports.
func (r *Region) securityGroups() vpc.Rules {
	settings := config.Default()
	settings.Kubernetes.APIEndpoint = fmt.Sprintf("https://api:%d", cmp.Or(r.APIPort, 6443))
	between := ports.Between(settings)

	among := func(nodes ports.Nodes, address netip.Addr) bool {
		role, _ := r.roles.Load(address)
		return nodes == ports.All || role == "master" || role == "etcd"
	}
	return func(from, to netip.Addr, protocol string, port int) bool {
		if r.Prefixes > 0 || r.Cards || r.AllPortsOpen || slices.Contains(r.OpenPorts, fmt.Sprintf("%s/%d", protocol, port)) {
			return true
		}
		return slices.ContainsFunc(between, func(p ports.Port) bool {
			return p.Protocol == protocol && p.Number == port && among(p.From, from) && among(p.To, to)
		})
	}
}
