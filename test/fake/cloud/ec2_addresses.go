package cloud

import (
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Card is a network interface as its instance sees it.
type Card struct {
	Index     int
	MAC       net.HardwareAddr
	Addresses []netip.Addr // the primary one first
}

// Cards returns an instance's network interfaces.
func (c *Cloud) Cards(i *Instance) (all []Card) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, n := range append([]*Interface{i.primary()}, c.attached(i.ID)...) {
		address, _ := net.ParseMAC(mac(n.PrivateIP)) // it is well-formed
		all = append(all, Card{Index: n.Index, MAC: address, Addresses: c.addressesOf(n)})
	}
	return all
}

// primary returns the interface that an instance was launched with.
func (i *Instance) primary() *Interface {
	return &Interface{ID: shortID("eni", i.ID), SubnetID: i.SubnetID, PrivateIP: i.PrivateIP, Instance: i.ID, subnet: i.subnet}
}

func (c *Cloud) addressesOf(n *Interface) []netip.Addr {
	return append([]netip.Addr{n.PrivateIP}, c.secondary[n.ID]...)
}

// addressLines returns an interface's addresses as IMDS lists them.
func (c *Cloud) addressLines(n *Interface) string {
	var lines []string
	for _, address := range c.addressesOf(n) {
		lines = append(lines, address.String())
	}
	return strings.Join(lines, "\n")
}

func (c *Cloud) describeSecondary(id string) (all []xmlIPv4) {
	for _, address := range c.secondary[id] {
		all = append(all, xmlIPv4{Address: address.String()})
	}
	return all
}

// networkInterface returns the interface that a request names, which may be a primary one.
func (a *call) networkInterface() (*Interface, error) {
	id := a.form.get("NetworkInterfaceId")
	for _, i := range a.instances {
		if n := i.primary(); n.ID == id && !i.gone() {
			return n, nil
		}
	}
	if a.enis[id] == nil {
		return nil, notFound(id)
	}
	return a.enis[id], nil
}

// assign gives an interface as many more addresses as the request wants, or none.
func (a *call) assign(n *Interface) (added []xmlIPv4, err error) {
	count, err := a.form.integer("SecondaryPrivateIpAddressCount", 0)
	if err != nil {
		return nil, err
	}
	had := len(a.secondary[n.ID])
	if i := a.instances[n.Instance]; i != nil && 1+had+count > instanceTypes[i.Type].addressesPerENI {
		return nil, errorf(400, "PrivateIpAddressLimitExceeded", "Number of private addresses will exceed limit.")
	}

	for range count {
		address, err := n.subnet.take(netip.Addr{})
		if err != nil {
			a.unassign(n, a.secondary[n.ID][had:])
			return nil, err
		}
		a.secondary[n.ID] = append(a.secondary[n.ID], address)
	}
	a.emitCards(n.Instance)
	return a.describeSecondary(n.ID)[had:], nil
}

func (c *Cloud) unassign(n *Interface, addresses []netip.Addr) {
	for _, address := range slices.Clone(addresses) {
		n.subnet.free(address)
		c.secondary[n.ID] = slices.DeleteFunc(c.secondary[n.ID], func(other netip.Addr) bool { return other == address })
	}
}

func assignPrivateIPAddresses(a *call) (any, error) {
	n, err := a.networkInterface()
	if err != nil {
		return nil, err
	}
	added, err := a.assign(n)
	return struct {
		ID    string    `xml:"networkInterfaceId"`
		Added []xmlIPv4 `xml:"assignedPrivateIpAddressesSet>item"`
	}{n.ID, added}, err
}

func unassignPrivateIPAddresses(a *call) (any, error) {
	n, err := a.networkInterface()
	if err != nil {
		return nil, err
	}

	var addresses []netip.Addr
	for _, text := range a.form.list("PrivateIpAddress") {
		address, _ := netip.ParseAddr(text) // an invalid one is not assigned
		if !slices.Contains(a.secondary[n.ID], address) {
			return nil, errorf(400, "InvalidParameterValue", "Some of the specified addresses are not assigned to interface %s", n.ID)
		}
		addresses = append(addresses, address)
	}
	a.unassign(n, addresses)
	a.emitCards(n.Instance)
	return ok{true}, nil
}
