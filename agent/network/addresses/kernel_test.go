package addresses

import (
	"net"
	"net/netip"
	"runtime"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"rekindle/internal/needs"
)

// Replies leave through the interface that has the address, and other traffic through the primary one. Only one rule exists, even if the
// interface moves.
func TestAnswer(t *testing.T) {
	needs.Root(t)
	runtime.LockOSThread() // never unlocked: the thread ends with the test, and the network namespace with it
	err := unix.Unshare(unix.CLONE_NEWNET)
	if err != nil {
		t.Fatal(err)
	}
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	links := map[string]netlink.Link{}
	for name, mac := range map[string]string{"eth0": "02:00:00:00:00:01", "eth1": "02:00:00:00:00:02"} {
		hardware, err := net.ParseMAC(mac)
		check(err)
		attrs := netlink.NewLinkAttrs()
		attrs.Name, attrs.HardwareAddr = name, hardware
		links[name] = &netlink.Veth{LinkAttrs: attrs, PeerName: name + "-peer"}
		check(netlink.LinkAdd(links[name]))
		peer, err := netlink.LinkByName(name + "-peer")
		check(err)
		check(netlink.LinkSetUp(peer))
	}
	check(netlink.LinkSetUp(links["eth0"]))
	address, err := netlink.ParseAddr("10.0.0.5/24")
	check(err)
	check(netlink.AddrAdd(links["eth0"], address))
	check(netlink.RouteAdd(&netlink.Route{LinkIndex: links["eth0"].Attrs().Index, Gw: net.ParseIP("10.0.0.1")}))

	for _, index := range []int{2, 1, 1} {
		check(configureLink("02:00:00:00:00:02", netip.MustParseAddr("10.0.0.9"), netip.MustParseAddr("10.0.0.1"), index))
	}
	for _, c := range []struct{ from, to, by string }{
		{"10.0.0.9", "10.0.0.77", "eth1"}, {"10.0.0.9", "192.0.2.1", "eth1"}, {"10.0.0.5", "10.0.0.77", "eth0"}, {"10.0.0.5", "192.0.2.1", "eth0"}, {"", "192.0.2.1", "eth0"},
	} {
		routes, err := netlink.RouteGetWithOptions(net.ParseIP(c.to), &netlink.RouteGetOptions{SrcAddr: net.ParseIP(c.from)})
		check(err)
		if routes[0].LinkIndex != links[c.by].Attrs().Index {
			t.Errorf("packets from %q to %s do not leave by %s: %+v", c.from, c.to, c.by, routes[0])
		}
	}
	rules, err := netlink.RuleList(netlink.FAMILY_V4)
	check(err)
	if len(rules) != 4 { // three are the kernel's own
		t.Errorf("rules: %v", rules)
	}
	if err := configureLink("02:00:00:00:00:03", netip.MustParseAddr("10.0.0.9"), netip.MustParseAddr("10.0.0.1"), 1); err == nil {
		t.Error("an interface that is not there yet answers")
	}
}
