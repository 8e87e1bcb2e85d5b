//go:build linux

package overlay

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"rekindle/agent/discovery"
)

// tables holds the kernel's entries for the device.
type tables struct {
	handle  *netlink.Handle
	device  int
	changed int
	errs    []error

	addresses  map[netip.Addr]bool
	forwards   map[forward]bool
	neighbours map[netip.Addr]MAC
	routes     map[netip.Prefix]Route
}

// forward is an entry of the device's forwarding table. A MAC can have several.
type forward struct {
	mac MAC
	to  netip.Addr
}

// read loads the current entries. An interrupted dump at worst misses some: wanted ones are written again, and unwanted ones are removed
// next time.
func (t *tables) read() error {
	t.addresses, t.forwards = map[netip.Addr]bool{}, map[forward]bool{}
	t.neighbours, t.routes = map[netip.Addr]MAC{}, map[netip.Prefix]Route{}
	addresses, err := t.handle.AddrList(t.link(), netlink.FAMILY_ALL)
	if dumpFailed(err) {
		return fmt.Errorf("addresses: %w", err)
	}
	for _, a := range addresses {
		if at := address(a.IP); !at.IsLinkLocalUnicast() {
			t.addresses[at] = true
		}
	}
	for _, family := range []int{unix.AF_BRIDGE, unix.AF_INET, unix.AF_INET6} {
		all, err := t.handle.NeighList(t.device, family)
		if dumpFailed(err) {
			return fmt.Errorf("neighbours: %w", err)
		}
		for _, n := range all {
			if n.State&netlink.NUD_PERMANENT == 0 || len(n.HardwareAddr) != len(MAC{}) {
				continue
			}
			if mac := MAC(n.HardwareAddr); family == unix.AF_BRIDGE {
				t.forwards[forward{mac, address(n.IP)}] = true
			} else {
				t.neighbours[address(n.IP)] = mac
			}
		}
	}
	routes, err := t.handle.RouteListFiltered(netlink.FAMILY_ALL,
		&netlink.Route{LinkIndex: t.device, Protocol: protocol, Table: unix.RT_TABLE_MAIN},
		netlink.RT_FILTER_OIF|netlink.RT_FILTER_PROTOCOL|netlink.RT_FILTER_TABLE)
	if dumpFailed(err) {
		return fmt.Errorf("routes: %w", err)
	}
	for _, r := range routes {
		if r.Dst == nil {
			continue
		}
		bits, _ := r.Dst.Mask.Size()
		t.routes[netip.PrefixFrom(address(r.Dst.IP), bits)] = Route{address(r.Gw), address(r.Src)}
	}
	return nil
}

// add writes what is missing or different.
func (t *tables) add(want State) {
	for _, a := range want.Addresses {
		if !t.addresses[a] {
			// Skip duplicate address detection, during which an IPv6 address cannot be a source.
			t.done("address "+a.String(), t.handle.AddrReplace(t.link(), &netlink.Addr{IPNet: ipNet(discovery.Single(a)), Flags: unix.IFA_F_NODAD}))
		}
	}
	for mac, to := range want.Forwards {
		if !t.forwards[forward{mac, to}] {
			t.done("forward "+mac.String(), t.handle.NeighSet(t.forward(forward{mac, to})))
		}
	}
	for via, mac := range want.Neighbours {
		if t.neighbours[via] != mac {
			t.done("neighbour "+via.String(), t.handle.NeighSet(t.neighbour(via, mac)))
		}
	}
	for to, r := range want.Routes {
		if t.routes[to] != r {
			t.done("route to "+to.String(), t.handle.RouteReplace(t.route(to, r)))
		}
	}
}

// remove deletes unwanted entries, dependents first.
func (t *tables) remove(want State) {
	for to, r := range t.routes {
		if _, ok := want.Routes[to]; !ok {
			t.done("delete route to "+to.String(), t.handle.RouteDel(t.route(to, r)))
		}
	}
	for via, mac := range t.neighbours {
		if _, ok := want.Neighbours[via]; !ok {
			t.done("delete neighbour "+via.String(), t.handle.NeighDel(t.neighbour(via, mac)))
		}
	}
	for f := range t.forwards {
		if want.Forwards[f.mac] != f.to {
			t.done("delete forward "+f.mac.String(), t.handle.NeighDel(t.forward(f)))
		}
	}
	for a := range t.addresses {
		if !slices.Contains(want.Addresses, a) { // after the routes: the kernel drops those that have it as their source
			t.done("delete address "+a.String(), t.handle.AddrDel(t.link(), &netlink.Addr{IPNet: ipNet(discovery.Single(a))}))
		}
	}
}

// done counts a change or records its error.
func (t *tables) done(what string, err error) {
	switch {
	case err == nil:
		t.changed++
	case errors.Is(err, unix.ESRCH), errors.Is(err, unix.ENOENT): // it is gone already
	default:
		t.errs = append(t.errs, fmt.Errorf("%s: %w", what, err))
	}
}

// err returns the first error, with a count of the others.
func (t *tables) err() error {
	switch n := len(t.errs); n {
	case 0:
		return nil
	case 1:
		return fmt.Errorf("overlay: %w", t.errs[0])
	default:
		return fmt.Errorf("overlay: %w (and %d more)", t.errs[0], n-1)
	}
}

func (t *tables) link() netlink.Link {
	return &netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: t.device, Name: Device}}
}

func (t *tables) forward(f forward) *netlink.Neigh {
	return &netlink.Neigh{LinkIndex: t.device, Family: unix.AF_BRIDGE, Flags: netlink.NTF_SELF, State: netlink.NUD_PERMANENT,
		IP: f.to.AsSlice(), HardwareAddr: f.mac[:]}
}

func (t *tables) neighbour(via netip.Addr, mac MAC) *netlink.Neigh {
	return &netlink.Neigh{LinkIndex: t.device, State: netlink.NUD_PERMANENT, IP: via.AsSlice(), HardwareAddr: mac[:]}
}

func (t *tables) route(to netip.Prefix, r Route) *netlink.Route {
	route := &netlink.Route{LinkIndex: t.device, Dst: ipNet(to), Gw: r.Via.AsSlice(), Src: r.Source.AsSlice(), Protocol: protocol,
		Table: unix.RT_TABLE_MAIN}
	if to.Addr().Is4() {
		route.SetFlag(netlink.FLAG_ONLINK) // the next hop is not in any of the device's subnets
	}
	return route
}

// dumpFailed reports whether a netlink dump failed. An interrupted dump is usable, but may be incomplete.
func dumpFailed(err error) bool { return err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) }

func address(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
