package vpc

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// Assign gives this process one more address of the VPC, such as a load balancer's. Instances reach it as they reach the gateway.
func (v *VPC) Assign(address netip.Addr) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.network(address).Contains(address) || v.ports[address] != nil {
		return fmt.Errorf("vpc: %s is taken, or not of %s", address, v.network(address))
	}
	link, err := netlink.LinkByName(gatewayName)
	if err == nil {
		err = addAddress(link, netip.PrefixFrom(address, address.BitLen()))
	}
	if err != nil {
		return fmt.Errorf("vpc: %w", err)
	}
	v.ports[address] = v.own
	return nil
}

// Unassign removes an address added by Assign.
func (v *VPC) Unassign(address netip.Addr) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.ports, address)
	link, err := netlink.LinkByName(gatewayName)
	parsed, parseErr := netlink.ParseAddr(netip.PrefixFrom(address, address.BitLen()).String())
	if err = errors.Join(err, parseErr); err == nil {
		err = netlink.AddrDel(link, parsed)
	}
	if err != nil {
		return fmt.Errorf("vpc: %s: %w", address, err)
	}
	return nil
}
