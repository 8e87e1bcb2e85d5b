package vpc

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// The names of the devices that a virtual machine is plugged in with.
const (
	// Card is the TAP device for QEMU.
	Card       = "card0"
	cardPort   = "port0"
	cardBridge = "wire0"
	// Interface is this process's device in the network, where a DHCP server would listen.
	Interface = gatewayName
)

// AttachCard plugs in one virtual machine, which configures its address itself. It asks the gateway for its metadata, so this process
// gets that address, which is returned. The devices last as long as the network namespace.
func (v *VPC) AttachCard(address netip.Addr) (imds netip.AddrPort, err error) {
	tap, err := openTAP(cardPort)
	if err != nil {
		return imds, fmt.Errorf("vpc: %w", err)
	}
	v.plug(&port{address: address, tap: tap}, address)

	// The bridge only joins two TAP devices. Without ARP, this namespace does not answer on it behind the switch's back.
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: cardBridge, TxQLen: -1}}
	card := &netlink.Tuntap{LinkAttrs: netlink.LinkAttrs{Name: Card}, Mode: netlink.TUNTAP_MODE_TAP}
	err = errors.Join(netlink.LinkAdd(bridge), netlink.LinkSetARPOff(bridge), netlink.LinkAdd(card))
	for _, name := range []string{Card, cardPort} {
		err = errors.Join(err, netlink.LinkSetMaster(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: name}}, bridge), configure(name, v.cidr))
	}
	return netip.AddrPortFrom(metadata, 80), errors.Join(err, configure(cardBridge, v.cidr), loopback(metadata))
}
