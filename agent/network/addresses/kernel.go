package addresses

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// firstTable is the routing table for device index 0. It matches the rule and table numbers of Amazon Linux's ec2-net-utils.
const firstTable = 10000

// configureLink routes packets from address through its own interface, because EC2 drops them on any other. The address gets no subnet
// route, so the node's other traffic stays on the primary interface. It is idempotent.
func configureLink(mac string, address, router netip.Addr, index int) error {
	link, err := linkOf(mac)
	if err != nil {
		return err
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("%s: up: %w", link.Attrs().Name, err)
	}
	single := &net.IPNet{IP: address.AsSlice(), Mask: net.CIDRMask(32, 32)}
	all, err := netlink.AddrList(link, netlink.FAMILY_V4)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("%s: addresses: %w", link.Attrs().Name, err)
	}
	if !slices.ContainsFunc(all, func(a netlink.Addr) bool { return a.IP.Equal(single.IP) }) { // DHCP may have added it
		if err := netlink.AddrReplace(link, &netlink.Addr{IPNet: single}); err != nil {
			return fmt.Errorf("%s: address %s: %w", link.Attrs().Name, address, err)
		}
	}
	table := firstTable + index
	route := &netlink.Route{LinkIndex: link.Attrs().Index, Gw: router.AsSlice(), Table: table}
	route.SetFlag(netlink.FLAG_ONLINK)
	if err := netlink.RouteReplace(route); err != nil {
		return fmt.Errorf("%s: route via %s: %w", link.Attrs().Name, router, err)
	}
	rules, err := netlink.RuleList(netlink.FAMILY_V4)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("rules: %w", err)
	}
	for _, r := range rules { // remove rules left over from a previous device index
		if r.Src != nil && r.Src.String() == single.String() && r.Table != table {
			if err := netlink.RuleDel(&r); err != nil {
				return fmt.Errorf("%s: stale rule for %s: %w", link.Attrs().Name, address, err)
			}
		}
	}
	rule := netlink.NewRule()
	rule.Family, rule.Src, rule.Table, rule.Priority = unix.AF_INET, single, table, table
	if err := netlink.RuleAdd(rule); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("%s: rule for %s: %w", link.Attrs().Name, address, err)
	}
	return nil
}

// linkOf returns the interface with this MAC, ignoring bridges and VLANs, which may share it. Machines in containers have a veth.
func linkOf(mac string) (netlink.Link, error) {
	links, err := netlink.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("links: %w", err)
	}
	for _, l := range links {
		if l.Attrs().HardwareAddr.String() == mac && (l.Type() == "device" || l.Type() == "veth") {
			return l, nil
		}
	}
	return nil, fmt.Errorf("the kernel has no interface %s yet", mac)
}
