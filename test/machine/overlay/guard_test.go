package overlay

import (
	"context"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/nftables"

	"rekindle/agent/network/overlay"
	"rekindle/agent/network/podnet"
	"rekindle/internal/needs"
)

const gossipPort, joinPort = 3987, 3988

// guard installs the rules of a node that knows these nodes. Its pod is masqueraded, as the agent's pods are.
func (n *node) guard(t *testing.T, keep bool, known ...*node) {
	t.Helper()
	g := podnet.Guard{Own: n.Addresses, GossipPort: gossipPort, JoinPort: joinPort, TunnelPort: overlay.Port, Tunnels: true, KeepNodes: keep}
	for _, other := range known {
		g.Nodes = append(g.Nodes, other.Addresses...)
	}
	for _, install := range []func() error{g.Install, podnet.Firewall{Pods: n.Pods}.Protect} {
		if err := n.Within(install); err != nil {
			t.Fatal(err)
		}
	}
}

// greet answers on a TCP port.
func greet(t *testing.T, listen func(context.Context, string, string) (net.Listener, error), at netip.AddrPort) {
	t.Helper()
	l, err := listen(t.Context(), "tcp", at.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = io.WriteString(c, "hello")
			_ = c.Close()
		}
	}()
}

func reaches(t *testing.T, from dialer, to netip.AddrPort) bool {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
	defer cancel()
	c, err := from.Dial(ctx, "tcp", to.String())
	if err == nil {
		_ = c.Close()
	}
	return err == nil
}

func TestPodsDoNotReachTheAgentsPorts(t *testing.T) {
	needs.Root(t)
	_, all := nodes(t, 3)
	connect(t, all)
	own, other, stranger := all[0], all[1], all[2]
	for _, n := range all {
		n.guard(t, false, own, other)
	}

	for _, port := range []uint16{gossipPort, joinPort, 3990} {
		for _, n := range all {
			at := netip.AddrPortFrom(n.Address, port)
			greet(t, n.Listen, at)
			if got, want := reaches(t, own.pod, at), n == stranger || port == 3990; got != want {
				t.Errorf("a pod of %s reaches %s: %t, want %t", own.Address, at, got, want)
			}
			for _, from := range all { // a node that joins is a stranger still
				if !reaches(t, from.Host, at) {
					t.Errorf("the node %s does not reach %s", from.Address, at)
				}
			}
		}

		at := netip.AddrPortFrom(other.pod.Addresses[0], port)
		if greet(t, other.pod.Listen, at); !reaches(t, own.pod, at) {
			t.Errorf("a pod does not reach another pod at %s", at)
		}
	}
}

// frames returns how many frames a node's end of the overlay has taken in, or refused for their content.
func (n *node) frames(t *testing.T) string {
	t.Helper()
	_, received, _ := strings.Cut(n.ip(t, "-s", "link", "show", overlay.Device), "RX:")
	received, _, _ = strings.Cut(received, "TX:")
	return received
}

// A pod passes the security groups as its node, so without the rules it could send frames with any source address.
func TestOverlayTakesFramesFromNodesOnly(t *testing.T) {
	needs.Root(t)
	_, all := nodes(t, 3)
	connect(t, all)
	own, other, stranger := all[0], all[1], all[2]
	own.guard(t, false, own, other)
	other.guard(t, false, own, other)

	frame := append([]byte{0x08, 0, 0, 0, 0, overlay.Port >> 8, overlay.Port & 0xff, 0}, make([]byte, 60)...) // RFC 7348
	frame[8+6] = 2                                                                                            // a source MAC
	for name, test := range map[string]struct {
		from  dialer
		to    *node
		at    netip.Addr
		taken bool
	}{
		"a node":                         {own.Host, other, other.Address, true},
		"a stranger":                     {stranger.Host, other, other.Address, false},
		"a pod, to another node":         {own.pod, other, other.Address, false},
		"a pod, to its own node":         {own.pod, own, own.Address, false},
		"a pod, to the device's address": {own.pod, own, own.Pods[0].Addr(), false},
	} {
		before := test.to.frames(t)
		c, err := test.from.Dial(t.Context(), "udp", netip.AddrPortFrom(test.at, overlay.Port).String())
		if err == nil {
			_, err = c.Write(frame)
			_ = c.Close()
		}
		if err != nil || !reachedAfter(t, test.from, test.to) {
			t.Fatalf("%s: %v", name, err)
		}
		if taken := test.to.frames(t) != before; taken != test.taken {
			t.Errorf("%s: the frame was taken: %t, want %t", name, taken, test.taken)
		}
	}

	if err := ping(own.pod, other.pod.Addresses[0], 100, 5*time.Second); err != nil {
		t.Errorf("pods of two nodes: %v", err)
	}
}

// reachedAfter makes a round trip outside the overlay, so that an earlier packet on the same path has arrived.
func reachedAfter(t *testing.T, from dialer, to *node) bool {
	l, err := to.Listen(t.Context(), "tcp", netip.AddrPortFrom(to.Address, 0).String())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return reaches(t, from, netip.MustParseAddrPort(l.Addr().String()))
}

func TestGuardFollowsTheMembers(t *testing.T) {
	needs.Root(t)
	_, all := nodes(t, 2)
	connect(t, all)
	own, other := all[0], all[1]
	many := []*node{other}
	for i := range 3000 {
		many = append(many, &node{Node: overlay.Node{Addresses: []netip.Addr{
			netip.AddrFrom4([4]byte{10, 62, byte(i >> 8), byte(i)}), netip.AddrFrom16([16]byte{0xfd, 14: byte(i >> 8), 15: byte(i)})}}})
	}
	heard := func(step string, want bool) {
		t.Helper()
		limit := map[bool]time.Duration{true: 5 * time.Second, false: 300 * time.Millisecond}[want]
		if err := ping(other.pod, own.pod.Addresses[0], 100, limit); (err == nil) != want {
			t.Errorf("%s: %v", step, err)
		}
	}

	own.guard(t, false)
	heard("unknown", false)
	own.guard(t, false, many...)
	heard("one of 3,000 members", true)
	own.guard(t, true)
	heard("after a restart without a record", true)
	own.guard(t, false)
	heard("gone", false)

	if err := own.Within(func() error {
		c := new(nftables.Conn)
		c.FlushTable(&nftables.Table{Family: nftables.TableFamilyINet, Name: "rekindle-guard"})
		return c.Flush()
	}); err != nil {
		t.Fatal(err)
	}
	heard("without the rules", true)
	own.guard(t, false)
	heard("repaired", false)
}
