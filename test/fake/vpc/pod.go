package vpc

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Pod is the network of a pod on an instance.
type Pod struct {
	Space
	Addresses []netip.Addr
}

// Close releases the pod's namespace, which disappears once it is unused.
func (p *Pod) Close() error { return p.space.Close() }

// Pod sets up a pod's network as the ptp CNI plugin does: a veth pair, with the instance as router. Pass at most one address per IP
// family, each with the pod network's prefix length.
func (h *Host) Pod(mtu int, addresses ...netip.Prefix) (*Pod, error) {
	space, err := newNamespace()
	if err != nil {
		return nil, fmt.Errorf("vpc: pod: %w", err)
	}
	p := &Pod{Space: Space{space}}
	for _, a := range addresses {
		p.Addresses = append(p.Addresses, a.Addr())
	}
	if len(addresses) == 0 {
		return nil, errors.Join(errors.New("vpc: pod: no address"), p.Close())
	}
	name := "pod" + strings.Map(func(r rune) rune {
		if r == '.' || r == ':' {
			return -1
		}
		return r
	}, addresses[0].Addr().String())
	name = name[:min(len(name), 15)]
	err = h.Within(func() error {
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.MTU = name, mtu
		pair := &netlink.Veth{LinkAttrs: attrs, PeerName: "eth0", PeerNamespace: netlink.NsFd(int(space.Fd()))}
		return errors.Join(forwarding(), netlink.LinkAdd(pair), plugPod(name, addresses, true))
	})
	if err == nil {
		err = p.Within(func() error {
			return errors.Join(loopback(netip.MustParseAddr("127.0.0.2")), plugPod("eth0", addresses, false))
		})
	}
	if err == nil {
		err = h.Within(func() error { return awaitCarrier(name) })
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("vpc: pod %v: %w", addresses, err), p.Close())
	}
	return p, nil
}

// awaitCarrier waits until a link transmits. The end of a veth pair that came up first drops all packets until a kernel worker has
// noticed its peer, and a lost ARP request is repeated only after a second.
func awaitCarrier(name string) error {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
		link, err := netlink.LinkByName(name)
		if err != nil || link.Attrs().OperState == netlink.OperUp {
			return err
		}
	}
	return fmt.Errorf("%s: no carrier", name)
}

// forwarding enables IP forwarding in this thread's namespace.
func forwarding() error {
	return errors.Join(os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0),
		os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0))
}

// plugPod configures one end of the veth pair. The router gets the second address of each pod network; the first is unused.
func plugPod(name string, addresses []netip.Prefix, router bool) error {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	// A router cannot look for its pod while its link-local address is tentative, and drops the first packets after three seconds.
	if err := os.WriteFile("/proc/sys/net/ipv6/conf/"+name+"/accept_dad", []byte("0"), 0); err != nil {
		return err
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	for _, a := range addresses {
		own, other := a.Addr(), a.Masked().Addr().Next()
		if router {
			own, other = other, own
		}
		single := func(a netip.Addr) *net.IPNet {
			return &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())}
		}
		if err := netlink.AddrAdd(link, &netlink.Addr{IPNet: single(own), Flags: unix.IFA_F_NODAD}); err != nil {
			return fmt.Errorf("%s: %s: %w", name, own, err)
		}
		index := link.Attrs().Index
		if err := netlink.RouteAdd(&netlink.Route{LinkIndex: index, Dst: single(other), Scope: netlink.SCOPE_LINK}); err != nil {
			return fmt.Errorf("%s: route to %s: %w", name, other, err)
		}
		if router {
			continue
		}
		if err := netlink.RouteAdd(&netlink.Route{LinkIndex: index, Gw: other.AsSlice()}); err != nil {
			return fmt.Errorf("%s: route by %s: %w", name, other, err)
		}
	}
	return nil
}
