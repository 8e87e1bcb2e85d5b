package convert

import (
	"cmp"
	"net/netip"
)

// kopsNonMasquerade converts the network from which kOps derives those of pods and Services (upup/pkg/fi/cloudup/populate_cluster_spec.go,
// assignSubnets). It comes after the fields that override them.
func (c *converter) kopsNonMasquerade(spec *field) {
	f := spec.get("nonMasqueradeCIDR")
	whole, err := netip.ParsePrefix(f.String())
	hasPods := spec.get("podCIDR").String() != "" || spec.get("kubeControllerManager.clusterCIDR").String() != ""

	switch {
	case f.String() == "100.64.0.0/10":
		c.skip(f, "the networks that kOps derives from it are the defaults here")
	case err != nil, spec.get("serviceClusterIPRange") == nil: // its default has changed between releases of kOps
		c.person(f, "kOps derives the networks from it: convert the state store, or set kubernetes.serviceCIDRs and podCIDRs by hand")
	case whole.Addr().Is6():
		c.imply(controllerManager.section.at("extraArgs.allocate-node-cidrs"), "false")
		c.person(f, "with IPv6, kops-controller gives each Node the prefix of its instance, and ends with the old masters: use the "+
			"VPC CNI plugin, or `network.mode: vpc`")
	case hasPods:
		c.skip(f, "the networks of Services and pods are given")
	case whole.Bits() < whole.Addr().BitLen():
		c.set(f, at("kubernetes.podCIDRs"), []string{upperHalf(whole).String()})
	}
}

func upperHalf(network netip.Prefix) netip.Prefix {
	address, bits := network.Masked().Addr().As4(), network.Bits()
	address[bits/8] |= 0x80 >> (bits % 8)
	return netip.PrefixFrom(netip.AddrFrom4(address), bits+1)
}

// kopsLocalDNS points the kubelets at the node's cache, as kOps does (pkg/model/components/kubelet.go and kubedns.go).
func (c *converter) kopsLocalDNS(spec *field) {
	cache := spec.get("kubeDNS.nodeLocalDNS")
	if !cache.get("enabled").isTrue() {
		return
	}

	address := "169.254.20.10"
	if spec.get("nonMasqueradeCIDR").String() == "::/0" {
		address = "fd00:90de:d95::1"
	}
	c.imply(at("kubelet.config.clusterDNS"), []string{cmp.Or(cache.get("localIP").String(), address)})
	c.todo("DNS", "kubelets point pods at the node's cache, as before: keep its DaemonSet, or remove kubelet.config.clusterDNS")
}

// kopsJWKS keeps the address at which the API server says that its keys are (pkg/model/components/discovery.go).
func (c *converter) kopsJWKS(spec *field) {
	issuer := spec.get("kubeAPIServer.serviceAccountIssuer").String()
	if issuer == "" && spec.get("serviceAccountIssuerDiscovery") != nil {
		return // kopsAccess names both for a person
	}
	if !placeholder.MatchString(issuer) {
		c.imply(apiServer.section.at("extraArgs.service-account-jwks-uri"), cmp.Or(issuer, "https://api.internal."+c.Cluster)+"/openid/v1/jwks")
	}
}
