package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Network configures where pods get their addresses and what they may reach. See docs/explanations/network.md.
type Network struct {
	// Mode selects the pod network. With `vpc`, pods get VPC addresses from the prefixes of the instance's interface. With
	// `overlay`, they get addresses from `kubernetes.podCIDRs`, carried by VXLAN. With `none`, you install your own CNI
	// plugin. `auto` means `none` in a cluster that already has its own plugin, or with `node.eniPods` or
	// `kubernetes.proxy.disabled`. Otherwise it means `vpc` if the interface has prefixes, and `overlay` if not.
	Mode string `yaml:"mode,omitempty" oneof:"auto vpc overlay none"`
	// PodMetadata lets pods reach the instance metadata service, and with it the credentials of the node's role.
	PodMetadata bool `yaml:"podMetadata,omitempty"`
}

// Discovery configures how nodes find each other. See docs/explanations/discovery.md.
type Discovery struct {
	// Mode selects the method. With `auto`, nodes gossip, and masters also maintain DNS records in Route 53 if a zone is
	// available. `gossip` leaves Route 53 out. `route53` leaves gossip out, so nodes find the masters through seeds and DNS.
	Mode string `yaml:"mode,omitempty" oneof:"auto gossip route53"`
	// ZoneID is the ID of the private hosted zone in Route 53. Units and templates get it as `ZONE_ID`.
	ZoneID string `yaml:"zoneID,omitempty"`
	// ZoneName selects the zone by its name instead of `zoneID`. If neither is set, the agent uses the private zone with the
	// longest name that contains the cluster's DNS names.
	ZoneName string `yaml:"zoneName,omitempty" is:"zone"`
	// Masters are static addresses of masters, for networks with no other means of discovery: `10.0.0.1`, `10.0.0.1:3987`,
	// `[fd00::1]:3987` or a name.
	Masters []string `yaml:"masters,omitempty"`
	Gossip  Gossip   `yaml:"gossip,omitempty"`
}

// Gossip configures the membership protocol between nodes.
type Gossip struct {
	// Port is the UDP and TCP port on which every node listens.
	Port int `yaml:"port,omitempty" within:"1 65535"`
	// Members selects the nodes that gossip. With `masters`, the other nodes find them through seeds and DNS.
	Members string `yaml:"members,omitempty" oneof:"all masters"`
	// Keyring holds the encryption keys. When absent, they are in `discovery/keyring.json` in the store, which the first
	// master creates. See docs/guides/gossip-key.md.
	Keyring Ref `yaml:"keyring,omitempty"`
}

// APIProxy configures the node-local proxy to the API servers.
type APIProxy struct {
	// Mode says whether the proxy runs. With `auto`, a node without an API server uses it if `kubernetes.apiEndpoint` is the
	// cluster's own name.
	Mode string `yaml:"mode,omitempty" oneof:"auto off"`
}

func (v *validator) networks() {
	k := &v.config.Kubernetes
	services := v.cidrs("kubernetes.serviceCIDRs", k.ServiceCIDRs)
	pods := v.cidrs("kubernetes.podCIDRs", k.PodCIDRs)
	for i, s := range services {
		path := itemPath("kubernetes.serviceCIDRs", i)
		switch {
		case !s.IsValid():
		case s.Addr().Is4() && s.Bits() > 28, s.Addr().Is6() && s.Bits() > 124:
			v.fail(path, s.String()+" has no room for the DNS service, the tenth address", "write a network of at least 16 addresses")
		case s.Addr().Is4() && s.Bits() < 8, s.Addr().Is6() && s.Bits() < 64:
			v.fail(path, s.String()+" is larger than the API server accepts", "write /8 or smaller (IPv4), /64 or smaller (IPv6)")
		}
		for j, p := range pods {
			if s.IsValid() && p.IsValid() && s.Overlaps(p) {
				v.fail(itemPath("kubernetes.podCIDRs", j), fmt.Sprintf("%s overlaps with the service network %s", p, s),
					"choose networks that share no address")
			}
		}
	}
	for i, p := range pods {
		v.podNetwork(itemPath("kubernetes.podCIDRs", i), p)
	}
	v.clusterDNS(services)
	v.podMode()
}

// podMode rejects a mode that conflicts with other settings and would put two pod networks on one node.
func (v *validator) podMode() {
	mode := v.config.Network.Mode
	if v.config.Node.ENIPods && (mode == "vpc" || mode == "overlay") {
		v.fail("network.mode", mode+" conflicts with the pod network of the Amazon VPC CNI plugin, which node.eniPods implies",
			"leave node.eniPods out, or write none")
	}
}

// podNetwork checks that p can be split into per-node networks. The controller manager does not start otherwise.
func (v *validator) podNetwork(path string, p netip.Prefix) {
	args := v.config.Kubernetes.ControllerManager.ExtraArgs
	for _, flag := range []string{"allocate-node-cidrs", "node-cidr-mask-size", "node-cidr-mask-size-ipv4", "node-cidr-mask-size-ipv6"} {
		if args[flag] != nil {
			return
		}
	}
	if v.config.Node.ENIPods || !p.IsValid() {
		return
	}
	if p.Addr().Is4() && (p.Bits() > 24 || p.Bits() < 8) {
		v.fail(path, p.String()+" cannot be divided into a /24 for each node", "write a network from /8 to /24; a /16 holds 256 nodes")
	}
	if p.Addr().Is6() && (p.Bits() > 64 || p.Bits() < 48) {
		v.fail(path, p.String()+" cannot be divided into a /64 for each node", "write a network from /48 to /64; a /56 holds 256 nodes")
	}
}

// cidrs parses at most one network per IP family and checks them against node.ipFamily. Invalid entries yield the zero Prefix.
func (v *validator) cidrs(list string, texts []string) []netip.Prefix {
	v4, v6 := v.config.Node.IPFamily != "ipv6", v.config.Node.IPFamily != "ipv4"
	out := make([]netip.Prefix, len(texts))
	var ipv4Count, ipv6Count int
	for i, text := range texts {
		p, err := netip.ParsePrefix(text)
		switch {
		case err != nil:
			remedy := "write address/bits, for instance 100.64.0.0/13"
			if a, e := netip.ParseAddr(text); e == nil {
				remedy = fmt.Sprintf("add the prefix length: %s/%d", a, a.BitLen()-16)
			}
			v.fail(itemPath(list, i), "not a network: "+quote(text), remedy)
			continue
		case p.Addr().Is4In6():
			v.fail(itemPath(list, i), "an IPv4 address written as IPv6: "+quote(text), "write it as IPv4")
			continue
		case p != p.Masked():
			v.fail(itemPath(list, i), quote(text)+" has bits set after its prefix", "write "+p.Masked().String())
		}
		out[i] = p.Masked()
		if p.Addr().Is4() {
			ipv4Count++
		} else {
			ipv6Count++
		}
		switch {
		case p.Addr().Is4() && !v4:
			v.fail(itemPath(list, i), "an IPv4 network, but node.ipFamily is ipv6", "write an IPv6 network, or set node.ipFamily to ipv4 or dual")
		case p.Addr().Is6() && !v6:
			v.fail(itemPath(list, i), "an IPv6 network, but node.ipFamily is ipv4", "write an IPv4 network, or set node.ipFamily to ipv6 or dual")
		case ipv4Count > 1 || ipv6Count > 1:
			v.fail(itemPath(list, i), "a second network of the same IP family", "write one network, or one of each family")
		}
	}
	valid := !slices.Contains(out, netip.Prefix{})
	if v4 && v6 && valid && len(texts) > 0 && (ipv4Count == 0 || ipv6Count == 0) {
		v.fail(list, "one IP family only, but node.ipFamily is dual", "write one network of each family")
	}
	return out
}

func (v *validator) clusterDNS(services []netip.Prefix) {
	servers := v.config.Kubernetes.ClusterDNS
	if len(servers) > 3 {
		v.fail("kubernetes.clusterDNS", fmt.Sprintf("%d name servers; resolvers use at most 3", len(servers)), "write at most 3")
	}
	for i, text := range servers {
		path := itemPath("kubernetes.clusterDNS", i)
		a, err := netip.ParseAddr(text)
		switch {
		case err != nil:
			v.fail(path, "not an IP address: "+quote(text), "write the address of the DNS service")
		case a.IsLinkLocalUnicast(): // a node-local cache
		case v.isSet(path) && !slices.ContainsFunc(services, func(s netip.Prefix) bool { return s.IsValid() && s.Contains(a) }):
			v.warn(path, a.String()+" is not in a service network", "leave clusterDNS out for the tenth address of each service network")
		}
	}
}

// Overlaps reports cluster networks that overlap the VPC's. Pod networks are exempt when pods get their addresses from ENIs
// (node.eniPods).
func (c *Config) Overlaps(vpc []netip.Prefix) Problems {
	var ps Problems
	compare := func(list string, texts []string) {
		for i, text := range texts {
			p, err := netip.ParsePrefix(text)
			for _, n := range vpc {
				if err == nil && p.Overlaps(n) {
					ps = append(ps, Problem{Path: itemPath(list, i), Message: fmt.Sprintf("%s overlaps with the VPC's %s", p, n),
						Remedy: "choose a network that shares no address with the VPC, its peers and its transit gateways"})
				}
			}
		}
	}
	compare("kubernetes.serviceCIDRs", c.Kubernetes.ServiceCIDRs)
	if !c.Node.ENIPods {
		compare("kubernetes.podCIDRs", c.Kubernetes.PodCIDRs)
	}
	return ps
}

func (v *validator) discovery() {
	d := v.config.Discovery
	if d.ZoneID != "" && !zoneID.MatchString(d.ZoneID) {
		remedy := "write the hosted zone's id, for instance Z0123456789ABCDEFGHIJ"
		if rest, ok := strings.CutPrefix(d.ZoneID, "/hostedzone/"); ok {
			remedy = "write " + truncate(rest, 40)
		}
		v.fail("discovery.zoneID", "not a Route 53 zone id: "+quote(d.ZoneID), remedy)
	}
	if d.Gossip.Port == v.config.Join.Port {
		v.fail("discovery.gossip.port", fmt.Sprintf("%d is already used by join.port", d.Gossip.Port), "choose another port for one of them")
	}
	for i, m := range d.Masters {
		if !isHost(m) {
			v.fail(itemPath("discovery.masters", i), "not an address: "+quote(m), "write an IP address or a host name, with :PORT if it is not the default; IPv6 with a port in brackets")
		}
	}
	v.unique("discovery.masters", d.Masters)
}
