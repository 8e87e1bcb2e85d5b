package vpc

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// Assign delegates a prefix to the instance's interface, as EC2 does. The VPC then delivers all traffic for the prefix to this instance.
func (h *Host) Assign(prefix netip.Prefix) error {
	prefix = prefix.Masked()
	var own mac
	err := within(h.space, func() error {
		link, err := netlink.LinkByName("eth0")
		if err == nil {
			own = mac(link.Attrs().HardwareAddr)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("vpc: %s: %w", h.Address, err)
	}
	v := h.vpc
	v.mu.Lock()
	defer v.mu.Unlock()
	if cidr := v.network(prefix.Addr()); !cidr.Overlaps(prefix) || prefix.Bits() < cidr.Bits() {
		return fmt.Errorf("vpc: prefix %s is not of %s", prefix, cidr)
	}
	for other := range v.prefixes {
		if other.Overlaps(prefix) {
			return fmt.Errorf("vpc: prefix %s overlaps with %s, which is taken", prefix, other)
		}
	}
	for address := range v.ports {
		if prefix.Contains(address) {
			return fmt.Errorf("vpc: prefix %s has %s, which is taken", prefix, address)
		}
	}
	h.port.mac = own
	v.prefixes[prefix] = h.port
	return nil
}

// owner returns the port whose prefix contains address, or nil. The caller holds mu.
func (v *VPC) owner(address netip.Addr) *port {
	for prefix, p := range v.prefixes {
		if prefix.Contains(address) {
			return p
		}
	}
	return nil
}

// instance maps any address of an instance or its prefixes to the instance's primary address, so that link settings also apply to its
// pods. It returns other addresses unchanged. The caller holds mu.
func (v *VPC) instance(address netip.Addr) netip.Addr {
	p := v.owner(address)
	if p == nil && address.Is6() {
		p = v.ports[address]
	}
	if p != nil {
		return p.address
	}
	return address
}
