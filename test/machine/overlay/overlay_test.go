// Package overlay sends real pod traffic between nodes over the devices, neighbours and routes that rekindle/agent/network/overlay maintains. Each
// node is a network namespace. It needs root.
package overlay

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"rekindle/agent/network/overlay"
	"rekindle/internal/needs"
	"rekindle/test/fake/vpc"
)

func TestMain(m *testing.M) {
	if os.Geteuid() != 0 {
		os.Exit(m.Run()) // each test skips itself
	}
	vpc.Isolate()
	os.Exit(m.Run())
}

// node has one pod, which echoes on UDP and TCP port 7.
type node struct {
	overlay.Node
	*vpc.Host
	kernel *overlay.Kernel
	pod    *vpc.Pod
}

// nodes creates n nodes from 10.61.0.11 up, in a VPC with jumbo frames. Node i has pod networks 10.244.i.0/24 and fd01:0:0:i::/64.
func nodes(t *testing.T, n int) (*vpc.VPC, []*node) {
	t.Helper()
	v, err := vpc.New(netip.MustParsePrefix("10.61.0.0/16"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = v.Close() })
	var all []*node
	for i := 1; i <= n; i++ {
		at := netip.AddrFrom4([4]byte{10, 61, 0, byte(10 + i)})
		host, err := v.Attach(at)
		if err != nil {
			t.Fatal(err)
		}
		one := &node{Host: host, Node: overlay.Node{Instance: fmt.Sprint("i-", i), Addresses: []netip.Addr{at}, Since: time.Unix(int64(i), 0),
			Pods: []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/24", i)), netip.MustParsePrefix(fmt.Sprintf("fd01:0:0:%d::/64", i))}}}
		one.open(t)
		four, six := one.Pods[0].Addr().Next().Next(), one.Pods[1].Addr().Next().Next()
		one.addPod(t, netip.PrefixFrom(four, 24), netip.PrefixFrom(six, 64))
		all = append(all, one)
	}
	return v, all
}

func (n *node) open(t *testing.T) {
	t.Helper()
	if err := n.Within(func() (err error) { n.kernel, err = overlay.Open(); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.kernel.Close)
}

func (n *node) addPod(t *testing.T, addresses ...netip.Prefix) {
	t.Helper()
	pod, err := n.Host.Pod(overlay.MTU(n.Host.Address, 9001), addresses...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = pod.Close() })
	n.pod = pod
	l, err := pod.Listen(t.Context(), "tcp", ":7")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(c, c); _ = c.Close() }()
		}
	}()
	var u net.PacketConn
	if err := pod.Within(func() (err error) { u, err = new(net.ListenConfig).ListenPacket(t.Context(), "udp", ":7"); return err }); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = u.Close() })
	go func() {
		packet := make([]byte, 9001)
		for {
			size, from, err := u.ReadFrom(packet)
			if err != nil {
				return
			}
			_, _ = u.WriteTo(packet[:size], from)
		}
	}()
}

// keep syncs the node's kernel state with the other nodes and returns the number of changes.
func (n *node) keep(t *testing.T, all []*node) int {
	t.Helper()
	changed, err := n.kernel.Apply(overlay.Want(n.Node, others(n, all)), false)
	if err != nil {
		t.Fatalf("%s: %v", n.Instance, err)
	}
	return changed
}

func others(n *node, all []*node) []overlay.Node {
	var list []overlay.Node
	for _, other := range all {
		if other != n {
			list = append(list, other.Node)
		}
	}
	return list
}

func connect(t *testing.T, all []*node) {
	t.Helper()
	for _, n := range all {
		n.keep(t, all)
	}
}

// dialer is a host or a pod.
type dialer interface {
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// ping sends a UDP packet of that size and waits for the answer.
func ping(from dialer, to netip.Addr, size int, limit time.Duration) error {
	c, err := from.Dial(context.Background(), "udp", netip.AddrPortFrom(to, 7).String())
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	if _, err = c.Write(make([]byte, size)); err != nil {
		return err
	}
	n, err := c.Read(make([]byte, 9001))
	if err == nil && n != size {
		err = fmt.Errorf("%d bytes of %d", n, size)
	}
	return err
}

// transfer echoes data over TCP and returns how long it took.
func transfer(from dialer, to netip.Addr, size int) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	c, err := from.Dial(ctx, "tcp", netip.AddrPortFrom(to, 7).String())
	if err != nil {
		return 0, err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return 0, err
	}
	start, data := time.Now(), make([]byte, size)
	_, _ = rand.Read(data)
	sent := make(chan error, 1)
	go func() {
		_, err := c.Write(data)
		sent <- errors.Join(err, c.(*net.TCPConn).CloseWrite())
	}()
	sum := sha256.New()
	if _, err = io.Copy(sum, c); err == nil {
		err = <-sent
	}
	if err == nil && [32]byte(sum.Sum(nil)) != sha256.Sum256(data) {
		err = errors.New("what came back is different")
	}
	return time.Since(start), err
}

// ip runs ip(8) on the node.
func (n *node) ip(t *testing.T, arguments ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "nsenter", append([]string{"--net=" + n.Namespace(), "--", "ip"}, arguments...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("ip %s: %v: %s", strings.Join(arguments, " "), err, out)
	}
	return string(out)
}

// Three nodes and their pods reach every pod, even with strict reverse path filtering. The pods send the largest packets that jumbo frames
// allow.
func TestPodsReachEachOther(t *testing.T) {
	needs.Root(t)
	_, all := nodes(t, 3)
	for _, n := range all {
		if err := n.Within(func() error { return os.WriteFile("/proc/sys/net/ipv4/conf/all/rp_filter", []byte("1"), 0) }); err != nil {
			t.Fatal(err)
		}
	}
	connect(t, all)
	for _, from := range all {
		for _, to := range all {
			for i, address := range to.pod.Addresses {
				largest := 8951 - []int{28, 48}[i] // minus the IP and UDP headers
				if err := ping(from.pod, address, largest, 5*time.Second); err != nil {
					t.Errorf("pod of %s to %s: %v", from.Instance, address, err)
				}
				if err := ping(from.Host, address, 100, 5*time.Second); err != nil {
					t.Errorf("%s itself to %s: %v", from.Instance, address, err)
				}
			}
		}
	}
	const size = 64 << 20
	for _, address := range all[1].pod.Addresses {
		took, err := transfer(all[0].pod, address, size)
		if err != nil {
			t.Errorf("%d MiB to %s: %v", size>>20, address, err)
		}
		t.Logf("%d MiB to %s and back: %s", size>>20, address, took.Round(time.Millisecond))
	}
	if t.Failed() {
		t.Log(all[0].ip(t, "-d", "link", "show", overlay.Device), all[0].ip(t, "route"), all[0].ip(t, "-6", "route"), all[0].ip(t, "neigh"))
	}
}
