package vpc

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// NetworkInterface is an elastic network interface that is attached to an instance.
type NetworkInterface struct {
	Index     int // 0 is the instance's own eth0
	MAC       net.HardwareAddr
	Addresses []netip.Addr // the primary one first
}

// router is the hardware address of the subnets' routers. Only further interfaces use them, because eth0 has the whole VPC on its link.
var router = mac{0x02, 0xec, 0, 0, 0, 1}

// SetInterfaces gives an instance exactly these interfaces. A new one appears as ethINDEX, down and without an address, as a card that is
// plugged in. The VPC delivers an address to its interface alone, and takes it as a source only from there.
func (h *Host) SetInterfaces(all []NetworkInterface) error {
	ports := map[int]*port{}
	for _, n := range all {
		p, err := h.portOf(n)
		if err != nil {
			return fmt.Errorf("vpc: %s: interface %d: %w", h.Address, n.Index, err)
		}
		ports[n.Index] = p
	}

	var errs []error
	for index, p := range h.further {
		if ports[index] != p {
			h.vpc.unplug(p)
			errs = append(errs, p.tap.Close())
		}
	}
	for _, n := range all {
		h.vpc.deliverTo(ports[n.Index], n)
	}
	delete(ports, 0)
	h.further = ports
	return errors.Join(errs...)
}

// portOf returns an interface's port, and plugs it in if it is new.
func (h *Host) portOf(n NetworkInterface) (*port, error) {
	if p := h.further[n.Index]; p != nil && p.address == n.Addresses[0] {
		return p, nil
	}

	p, name := h.port, fmt.Sprint("eth", n.Index)
	err := within(h.space, func() (err error) {
		if n.Index > 0 {
			p = &port{address: n.Addresses[0], routed: true}
			if p.tap, err = openTAP(name); err != nil {
				return err
			}
			h.vpc.plug(p, p.address)
		}
		link, err := netlink.LinkByName(name)
		if err != nil || mac(link.Attrs().HardwareAddr) == mac(n.MAC) {
			return err
		}
		return netlink.LinkSetHardwareAddr(link, n.MAC)
	})
	return p, err
}

// deliverTo replaces the single addresses of a port.
func (v *VPC) deliverTo(p *port, n NetworkInterface) {
	v.mu.Lock()
	defer v.mu.Unlock()

	p.mac = mac(n.MAC)
	v.byMAC[p.mac] = p
	maps.DeleteFunc(v.prefixes, func(prefix netip.Prefix, owner *port) bool { return owner == p && prefix.IsSingleIP() })
	for _, address := range n.Addresses {
		v.prefixes[netip.PrefixFrom(address, address.BitLen())] = p
	}
}

// route plays the router for a frame of a further interface. It returns false if it has answered the frame, or has no route. Otherwise
// the frame has its receiver's hardware address. The caller holds mu.
func (v *VPC) route(sender *port, frame []byte, to netip.Addr) bool {
	if asks(frame) {
		sender.deliver(answer(frame, router))
		return false
	}

	receiver := v.ports[v.instance(to)]
	if receiver == nil {
		return false
	}
	copy(frame, receiver.mac[:])
	return true
}
