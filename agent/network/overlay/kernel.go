//go:build linux

package overlay

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// protocol marks the overlay's routes (rtnetlink(7)); `ip route show proto 114` lists them.
const protocol = 114

// Kernel programs the overlay in one network namespace. It is not safe for concurrent use.
type Kernel struct{ handle *netlink.Handle }

// Open returns a Kernel for the calling thread's network namespace.
func Open() (*Kernel, error) {
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("overlay: netlink: %w", err)
	}
	return &Kernel{handle}, nil
}

// Close closes the netlink handle and leaves the kernel's state unchanged.
func (k *Kernel) Close() { k.handle.Close() }

// Apply makes the kernel match want and returns the number of changes. Correct entries are not touched and routes are replaced atomically,
// so no packet is lost. With adopt, unwanted entries also stay: they come from an earlier run, and the caller does not know yet whether
// they are still valid.
func (k *Kernel) Apply(want State, adopt bool) (changed int, err error) {
	if len(want.Routes) == 0 {
		if adopt || !want.Local.IsValid() { // or this node has no pods yet
			return 0, nil
		}
		if _, err := k.handle.LinkByName(Device); isMissing(err) {
			return 0, nil // no device is needed
		}
	}
	device, made, err := k.device(want.Local)
	if err != nil {
		return 0, fmt.Errorf("overlay: %w", err)
	}
	t := &tables{handle: k.handle, device: device}
	if made {
		t.changed++
	}
	if err := t.read(); err != nil {
		return t.changed, fmt.Errorf("overlay: %w", err)
	}
	t.add(want) // in dependency order
	if !adopt {
		t.remove(want)
	}
	return t.changed, t.err()
}

// Remove deletes the overlay, for a node whose pods use another network.
func (k *Kernel) Remove() error {
	link, err := k.handle.LinkByName(Device)
	if isMissing(err) {
		return nil
	}
	if err == nil {
		err = k.handle.LinkDel(link) // and with it all of its entries
	}
	if err != nil {
		return fmt.Errorf("overlay: remove %s: %w", Device, err)
	}
	return nil
}

func isMissing(err error) bool { return errors.As(err, new(netlink.LinkNotFoundError)) }

// device ensures that the VXLAN device exists and is configured correctly.
func (k *Kernel) device(local netip.Addr) (index int, changed bool, err error) {
	mtu, err := k.mtu(local)
	if err != nil {
		return 0, false, err
	}
	mac := macOf(local)
	link, err := k.handle.LinkByName(Device)
	if err != nil && !isMissing(err) {
		return 0, false, fmt.Errorf("%s: %w", Device, err)
	}
	if err == nil && !compatible(link, local) { // the node's address changed, or another program created the device
		if err := k.handle.LinkDel(link); err != nil {
			return 0, false, fmt.Errorf("replace %s: %w", Device, err)
		}
		link = nil
	}
	if link == nil || err != nil {
		if link, err = k.make(local, mac, mtu); err != nil {
			return 0, false, err
		}
		changed = true
	}
	attrs := link.Attrs()
	if attrs.HardwareAddr.String() != mac.String() {
		if err := k.handle.LinkSetHardwareAddr(link, mac[:]); err != nil {
			return 0, changed, fmt.Errorf("%s: address %s: %w", Device, mac, err)
		}
		changed = true
	}
	if attrs.MTU != mtu {
		if err := k.handle.LinkSetMTU(link, mtu); err != nil {
			return 0, changed, fmt.Errorf("%s: MTU %d: %w", Device, mtu, err)
		}
		changed = true
	}
	if attrs.Flags&net.FlagUp == 0 {
		if err := k.handle.LinkSetUp(link); errors.Is(err, unix.EADDRINUSE) {
			return 0, changed, fmt.Errorf("%s: another program listens on UDP port %d: stop it, or have it use another port", Device, Port)
		} else if err != nil {
			return 0, changed, fmt.Errorf("%s: up: %w", Device, err)
		}
		changed = true
	}
	return attrs.Index, changed, nil
}

// compatible reports whether a device matches the overlay in the settings that cannot be changed while it is in use.
func compatible(link netlink.Link, local netip.Addr) bool {
	v, ok := link.(*netlink.Vxlan)
	return ok && v.VxlanId == vni && v.Port == Port && !v.Learning && address(v.SrcAddr) == local
}

// make creates the device.
//
// The MAC address is set at creation, because systemd's MACAddressPolicy=persistent replaces one that the kernel chose. Learning is off, so
// no stale entry outlives a node. UDP checksums are on, because the receiver cannot coalesce packets without them. The device is not bound
// to an interface, so it survives the removal of one.
func (k *Kernel) make(local netip.Addr, mac MAC, mtu int) (netlink.Link, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.HardwareAddr, attrs.MTU = Device, mac[:], mtu
	err := k.handle.LinkAdd(&netlink.Vxlan{LinkAttrs: attrs, VxlanId: vni, Port: Port, SrcAddr: local.AsSlice(), UDPCSum: true})
	if errors.Is(err, unix.EOPNOTSUPP) {
		return nil, fmt.Errorf("%s: the vxlan module is missing: install it for the running kernel: %w", Device, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", Device, err)
	}
	link, err := k.handle.LinkByName(Device)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", Device, err)
	}
	return link, nil
}

// mtu derives the device's MTU from the interface that has the node's address.
func (k *Kernel) mtu(local netip.Addr) (int, error) {
	family := unix.AF_INET6
	if local.Is4() {
		family = unix.AF_INET
	}
	addresses, err := k.handle.AddrList(nil, family)
	if dumpFailed(err) {
		return 0, fmt.Errorf("addresses: %w", err)
	}
	for _, a := range addresses {
		if address(a.IP) != local {
			continue
		}
		link, err := k.handle.LinkByIndex(a.LinkIndex)
		if err != nil {
			return 0, fmt.Errorf("the interface of %s: %w", local, err)
		}
		return MTU(local, link.Attrs().MTU), nil
	}
	return 0, fmt.Errorf("no interface has this node's address %s", local)
}
