package convert

import (
	"slices"
	"strings"
)

// ipFamily makes networks with IPv6 valid. They fit only together with node.ipFamily, so all count as implied.
func (c *converter) ipFamily() {
	services, _ := c.valueAt(at("kubernetes.serviceCIDRs")).([]string)
	if !strings.Contains(strings.Join(services, ""), ":") {
		return
	}

	family := "ipv6"
	if len(services) > 1 {
		family = "dual"
	}
	together := []setting{{place: at("node.ipFamily"), value: family}, {place: at("kubernetes.serviceCIDRs"), value: services}}
	if pods := c.valueAt(at("kubernetes.podCIDRs")); pods != nil {
		together = append(together, setting{place: at("kubernetes.podCIDRs"), value: pods})
	}
	if why := c.mistake(together, ""); why != "" {
		c.todo("IPv6", "cluster.yaml describes an IPv4 cluster, because "+why)
		return
	}

	c.settings = slices.Concat(c.settings, together)
	c.todo("IPv6", "the module's launch templates and security groups have no IPv6: add it to them")
}
