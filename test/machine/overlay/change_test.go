package overlay

import (
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"rekindle/agent/network/overlay"
	"rekindle/internal/needs"
)

// stream sends a packet every millisecond. stop ends it and returns the numbers of sent and unanswered packets.
func stream(t *testing.T, from dialer, to netip.Addr) (stop func() (sent, lost int)) {
	t.Helper()
	c, err := from.Dial(t.Context(), "udp", netip.AddrPortFrom(to, 7).String())
	if err != nil {
		t.Fatal(err)
	}
	var answers atomic.Int64
	go func() {
		packet := make([]byte, 16)
		for {
			if _, err := c.Read(packet); err != nil {
				return
			}
			answers.Add(1)
		}
	}()
	quit, done := make(chan struct{}), make(chan int)
	go func() {
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for sent := 0; ; sent++ {
			select {
			case <-quit:
				done <- sent
				return
			case <-tick.C:
				_, _ = c.Write([]byte("x"))
			}
		}
	}()
	return func() (int, int) {
		close(quit)
		sent := <-done
		for deadline := time.Now().Add(time.Second); int(answers.Load()) < sent && time.Now().Before(deadline); {
			time.Sleep(time.Millisecond)
		}
		_ = c.Close()
		return sent, sent - int(answers.Load())
	}
}

// A restarted agent reuses its device and entries, changes nothing while it knows no peers, and repairs drift. No packet is lost
// meanwhile.
func TestRestartUnderTraffic(t *testing.T) {
	needs.Root(t)
	_, all := nodes(t, 3)
	connect(t, all)
	one, two := all[0], all[1]
	if err := ping(one.pod, two.pod.Addresses[0], 1, 5*time.Second); err != nil {
		t.Fatal(err)
	}
	stop := stream(t, one.pod, two.pod.Addresses[0])
	for round, begun := 0, time.Now(); round < 20 || time.Since(begun) < time.Second; round++ { // a fast host must send enough packets too
		one.open(t)
		if n, err := one.kernel.Apply(overlay.Want(one.Node, nil), true); n != 0 || err != nil {
			t.Fatalf("with nobody known: %d changes, %v", n, err)
		}
		if n, err := one.kernel.Apply(overlay.Want(one.Node, []overlay.Node{all[2].Node}), true); n != 0 || err != nil {
			t.Fatalf("with one other known: %d changes, %v", n, err)
		}
		if n := one.keep(t, all); n != 0 {
			t.Fatalf("with all known: %d changes\n%s", n, one.ip(t, "route"))
		}
	}
	// Outside changes to the device and its routes are undone. Then one node leaves.
	one.ip(t, "link", "set", overlay.Device, "mtu", "1400")
	one.ip(t, "route", "del", "10.244.3.0/24")
	if n := one.keep(t, all); n != 2 {
		t.Errorf("%d changes mended the MTU and a route", n)
	}
	if n := one.keep(t, all[:2]); n != 5 {
		t.Errorf("%d changes removed a node with two routes, two neighbours and a forward", n)
	}
	if sent, lost := stop(); sent < 20 || lost != 0 {
		t.Errorf("%d of %d packets were lost", lost, sent)
	}
	if left := one.ip(t, "route") + one.ip(t, "neigh"); strings.Contains(left, "10.244.3.") || strings.Contains(left, "10.61.0.13 dev "+overlay.Device) {
		t.Errorf("of a node that is gone there is left:\n%s", left)
	}
}

// A pod network that is reassigned to another node moves in one step, even while its old node still exists.
func TestNetworkMoves(t *testing.T) {
	needs.Root(t)
	_, all := nodes(t, 3)
	connect(t, all)
	one, two, three := all[0], all[1], all[2]
	moved := two.pod.Addresses[0]
	if err := ping(one.pod, moved, 1, 5*time.Second); err != nil {
		t.Fatal(err)
	}
	if err := two.pod.Close(); err != nil {
		t.Fatal(err)
	}
	three.Pods, three.Since = []netip.Prefix{two.Pods[0]}, two.Since.Add(time.Hour)
	three.addPod(t, netip.PrefixFrom(moved, 24))
	if n := three.keep(t, all); n == 0 {
		t.Error("nothing changed on the node that has it now")
	}
	one.keep(t, all)
	if err := ping(one.pod, moved, 1, time.Second); err != nil {
		t.Errorf("%v\n%s", err, one.ip(t, "route"))
	}
	if route := one.ip(t, "route", "get", moved.String()); !strings.Contains(route, "via 10.61.0.13 dev "+overlay.Device+" src 10.244.1.0") {
		t.Errorf("the way there: %s", route)
	}
}

// TestDevice checks how the device copes with systemd, operators and other programs.
func TestDevice(t *testing.T) {
	needs.Root(t)
	_, all := nodes(t, 2)
	one := all[0]
	if n := one.keep(t, all[:1]); n != 0 {
		t.Errorf("alone: %d changes", n)
	}
	var taken net.PacketConn
	if err := one.Within(func() (err error) { taken, err = net.ListenPacket("udp4", ":3989"); return err }); err != nil {
		t.Fatal(err)
	}
	_, err := one.kernel.Apply(overlay.Want(one.Node, others(one, all)), false)
	if err == nil || !strings.Contains(err.Error(), "another program listens on UDP port 3989") {
		t.Errorf("the port is taken: %v", err)
	}
	_ = taken.Close()
	connect(t, all)
	if n, err := one.kernel.Apply(overlay.Want(overlay.Node{}, others(one, all)), false); n != 0 || err != nil {
		t.Errorf("while the node's own pods are not known: %d changes, %v", n, err)
	}
	if err := ping(one.pod, all[1].pod.Addresses[0], 1, 5*time.Second); err != nil {
		t.Error(err)
	}
	// udev replaces a device's MAC address unless its assign type is 3, "set by user space" (systemd.link(5), MACAddressPolicy).
	link := "/sys/class/net/" + overlay.Device
	out, err := exec.CommandContext(t.Context(), "nsenter", "--net="+one.Namespace(), "--", "unshare", "--mount", "sh", "-c",
		"mount -t sysfs sysfs /sys && cat "+link+"/address "+link+"/addr_assign_type "+link+"/mtu").CombinedOutput()
	if err != nil || string(out) != "02:72:0a:3d:00:0b\n3\n8951\n" {
		t.Errorf("address, assign type and MTU: %s (%v)", out, err)
	}
	// A foreign device with the same name but different settings is replaced.
	if err := one.kernel.Remove(); err != nil {
		t.Fatal(err)
	}
	one.ip(t, "link", "add", overlay.Device, "type", "vxlan", "id", "7", "dstport", "4789", "local", "10.61.0.11")
	one.keep(t, all)
	if err := ping(one.pod, all[1].pod.Addresses[0], 1, 5*time.Second); err != nil {
		t.Error(err)
	}
	for range 2 {
		if err := one.kernel.Remove(); err != nil {
			t.Error(err)
		}
	}
	if left := one.ip(t, "link"); strings.Contains(left, overlay.Device) {
		t.Errorf("left:\n%s", left)
	}
	lost := one.Node
	lost.Addresses = []netip.Addr{netip.MustParseAddr("10.61.0.99")}
	if _, err := one.kernel.Apply(overlay.Want(lost, others(one, all)), false); err == nil || !strings.Contains(err.Error(), "no interface has this node's address 10.61.0.99") {
		t.Errorf("an address that the node has not: %v", err)
	}
}
