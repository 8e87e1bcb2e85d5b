package facts

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// The modes of a node's pod network, as config.Network.Mode names them.
const (
	ModeVPC     = "vpc"
	ModeOverlay = "overlay"
	ModeNone    = "none"
)

// PodNetwork resolves mode for this instance. "auto" becomes ModeVPC if each of the node's IP families has a prefix, and ModeOverlay
// otherwise. An explicit ModeVPC without prefixes is an error. family is config.Node.IPFamily.
func (i Instance) PodNetwork(mode, family string) (string, error) {
	if mode != "auto" && mode != ModeVPC {
		return mode, nil
	}
	var missing string
	switch v4, v6 := i.hasPrefix(netip.Addr.Is4), i.hasPrefix(netip.Addr.Is6); {
	case !v4 && family != "ipv6":
		missing = "IPv4"
	case !v6 && (family == "ipv6" || family == "dual"):
		missing = "IPv6"
	default:
		return ModeVPC, nil
	}
	if mode == "auto" {
		return ModeOverlay, nil
	}
	return "", fmt.Errorf("network.mode is vpc, but the primary interface has no %s prefix; set %sPrefixCount of the interface in the "+
		"launch template and launch again, or set network.mode to overlay", missing, strings.Replace(missing, "IP", "Ip", 1))
}

func (i Instance) hasPrefix(family func(netip.Addr) bool) bool {
	return slices.ContainsFunc(i.Prefixes, func(p netip.Prefix) bool { return family(p.Addr()) })
}

// PodPrefixes returns the networks of a node's pods in ModeVPC: the prefixes of its IP families.
func (i Instance) PodPrefixes(family string) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(i.Prefixes), func(p netip.Prefix) bool {
		return p.Addr().Is4() && family == "ipv6" || p.Addr().Is6() && family != "ipv6" && family != "dual"
	})
}
