// Package vpc simulates a VPC on one machine. Each instance is a network namespace with its own address and the metadata service's. A
// switch in this process carries every frame, so a test can drop, delay or block traffic between any two instances, per direction.
// tc-netem(8) does the same, but not every kernel has it.
//
// It needs root and /dev/net/tun. The process should run in its own network namespace (Isolate), because it takes the gateway's addresses
// in order to serve instances and connect to them.
package vpc

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// mtu is the MTU of a VPC. See "Network MTU for your EC2 instance" in the EC2 User Guide.
const mtu = 9001

// gatewayName is the interface of this process.
const gatewayName = "vpc0"

// VPC is a running network. It is safe for concurrent use.
type VPC struct {
	cidr  netip.Prefix
	cidr6 netip.Prefix // zero: IPv4 only
	own   *port

	mu    sync.RWMutex
	ports map[netip.Addr]*port
	byMAC map[mac]*port
	links map[pair]Link

	prefixes map[netip.Prefix]*port
	guard    guard

	late    *delayLine
	reading sync.WaitGroup
}

// New creates a network. This process gets the gateway address, which is the network's first host address, and those in others.
func New(cidr netip.Prefix, others ...netip.Addr) (*VPC, error) {
	v := &VPC{cidr: cidr.Masked(), ports: map[netip.Addr]*port{}, byMAC: map[mac]*port{}, links: map[pair]Link{}, prefixes: map[netip.Prefix]*port{}, late: newDelayLine()}
	tap, err := openTAP(gatewayName)
	if err == nil {
		err = configure(gatewayName, v.cidr, append([]netip.Addr{v.Gateway()}, others...)...)
		v.own = &port{address: v.Gateway(), tap: tap}
	}
	if link, _ := netlink.LinkByName(gatewayName); err == nil && link != nil { // configure has found it
		v.own.mac = mac(link.Attrs().HardwareAddr)
	}
	if err != nil {
		v.late.close()
		return nil, fmt.Errorf("vpc: %w (it takes root and /dev/net/tun)", err)
	}
	v.plug(v.own, append(others, v.Gateway())...)
	return v, nil
}

// Gateway returns this process's address, which is the instances' default gateway.
func (v *VPC) Gateway() netip.Addr { return v.cidr.Addr().Next() }

// Dual adds an IPv6 network to the VPC. Call it before attaching instances.
func (v *VPC) Dual(cidr6 netip.Prefix) error {
	v.cidr6 = cidr6.Masked()
	if err := configure(gatewayName, v.cidr6, v.gateway6()); err != nil {
		return fmt.Errorf("vpc: %w", err)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.ports[v.gateway6()] = v.own
	return nil
}

func (v *VPC) gateway6() netip.Addr { return v.cidr6.Addr().Next() }

// network returns the VPC's CIDR for the family of address.
func (v *VPC) network(address netip.Addr) netip.Prefix {
	if address.Is6() {
		return v.cidr6
	}
	return v.cidr
}

// Close shuts the network down. Instances that are still running lose connectivity.
func (v *VPC) Close() error {
	v.mu.Lock()
	unique := map[*port]bool{}
	for _, p := range v.ports {
		unique[p] = true
	}
	v.ports = map[netip.Addr]*port{}
	v.mu.Unlock()
	var errs []error
	for p := range unique {
		errs = append(errs, p.tap.Close())
	}
	v.reading.Wait()
	v.late.close()
	return errors.Join(errs...)
}

// Attach creates an instance's network namespace. In a dual-stack VPC it may also have an IPv6 address.
func (v *VPC) Attach(address netip.Addr, six ...netip.Addr) (*Host, error) {
	for _, a := range append(six, address) {
		v.mu.RLock()
		taken := v.ports[a] != nil
		v.mu.RUnlock()
		if !v.network(a).Contains(a) || taken {
			return nil, fmt.Errorf("vpc: %s is taken, or not of %s", a, v.network(a))
		}
	}
	space, err := newNamespace()
	if err != nil {
		return nil, fmt.Errorf("vpc: %w", err)
	}
	var tap *os.File
	err = within(space, func() error {
		var err error
		if tap, err = openTAP("eth0"); err != nil {
			return err
		}
		if err := configure("eth0", v.cidr, address); err != nil {
			return errors.Join(err, tap.Close())
		}
		if len(six) > 0 {
			if err := errors.Join(configure("eth0", v.cidr6, six...), route(v.gateway6())); err != nil {
				return errors.Join(err, tap.Close())
			}
		}
		return errors.Join(loopback(metadata), route(v.Gateway()))
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("vpc: %s: %w", address, err), space.Close())
	}
	p := &port{address: address, tap: tap}
	v.plug(p, append(six, address)...)
	return &Host{Space: Space{space}, Address: address, vpc: v, port: p}, nil
}

// plug joins a port to the switch.
func (v *VPC) plug(p *port, addresses ...netip.Addr) {
	v.mu.Lock()
	for _, a := range addresses {
		v.ports[a] = p
	}
	v.mu.Unlock()
	v.reading.Go(func() { v.forward(p) })
}

// unplug removes a port and its link settings from the switch.
func (v *VPC) unplug(p *port) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for a, other := range v.ports {
		if other == p {
			delete(v.ports, a)
		}
	}
	for prefix, other := range v.prefixes {
		if other == p {
			delete(v.prefixes, prefix)
		}
	}
	for m, other := range v.byMAC {
		if other == p {
			delete(v.byMAC, m)
		}
	}
	for l := range v.links {
		if l.from == p.address || l.to == p.address {
			delete(v.links, l)
		}
	}
}

// configure gives an interface of this thread's namespace its addresses and brings it up.
func configure(name string, cidr netip.Prefix, addresses ...netip.Addr) error {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	for _, a := range addresses {
		if err := addAddress(link, netip.PrefixFrom(a, cidr.Bits())); err != nil {
			return err
		}
	}
	if err := errors.Join(netlink.LinkSetMTU(link, mtu), netlink.LinkSetUp(link)); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

func addAddress(link netlink.Link, address netip.Prefix) error {
	parsed, err := netlink.ParseAddr(address.String())
	if err == nil {
		if address.Addr().Is6() {
			parsed.Flags = unix.IFA_F_NODAD // otherwise it stays tentative for a second
		}
		if address.Addr() == metadata { // a real instance lacks this address, so the kernel must not choose it as a source
			parsed.Scope = unix.RT_SCOPE_HOST
		}
		err = netlink.AddrAdd(link, parsed)
	}
	if err != nil {
		return fmt.Errorf("address %s: %w", address, err)
	}
	return nil
}

// loopback brings lo up and adds an address to it.
func loopback(address netip.Addr) error {
	link, err := netlink.LinkByName("lo")
	if err != nil {
		return fmt.Errorf("lo: %w", err)
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("lo: %w", err)
	}
	return addAddress(link, netip.PrefixFrom(address, address.BitLen()))
}

// route adds the default route.
func route(gateway netip.Addr) error {
	if err := netlink.RouteAdd(&netlink.Route{Gw: gateway.AsSlice()}); err != nil {
		return fmt.Errorf("route by %s: %w", gateway, err)
	}
	return nil
}
