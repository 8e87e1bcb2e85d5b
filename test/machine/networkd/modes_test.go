//go:build machine

package networkd

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"rekindle/agent/network/overlay"
	"rekindle/test/fake/vpc"
)

// pod starts a pod that accepts connections.
func (i *instance) pod(on *vpc.Host, address netip.Prefix) *vpc.Pod {
	pod, err := on.Pod(overlay.MTU(on.Address, 9001), address)
	check(i.t, err)
	i.t.Cleanup(func() { _ = pod.Close() })
	i.listen(pod.Space)
	return pod
}

func (i *instance) listen(in vpc.Space) {
	l, err := in.Listen(i.t.Context(), "tcp", ":7")
	check(i.t, err)
	i.t.Cleanup(func() { _ = l.Close() })
}

func connect(from vpc.Space, to netip.Addr) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	c, err := from.Dial(ctx, "tcp", netip.AddrPortFrom(to, 7).String())
	if err != nil {
		return err
	}
	return c.Close()
}

// survive checks a pod network after each thing that the system does to the interfaces. No agent runs, so nothing is repaired.
func (i *instance) survive(works func() error) {
	i.eventually("the network works", works)

	i.run("systemctl", "start", "refresh-policy-routes@eth0.service")
	i.eventually("it works after the scripts' timer", works)

	i.attachSecond()
	i.eventually("it works with a second interface", works)

	i.run("systemctl", "restart", "systemd-networkd.service")
	i.settle("eth0")
	i.settle("eth1")
	i.eventually("it works after a restart of networkd", works)

	i.listen(i.Space)
	i.eventually("the second interface answers", func() error { return connect(i.peer.Space, secondAt) })
	if route := i.run("ip", "route", "get", peerAt.String()); !strings.Contains(route, "dev eth0 src "+firstAt.String()) {
		i.t.Errorf("the node's traffic has left its first interface: %s", route)
	}
}

func TestOverlay(t *testing.T) {
	i := launch(t)
	hosts := []*vpc.Host{i.Host, i.peer}
	var nodes []overlay.Node
	var pods []*vpc.Pod
	for n, host := range hosts {
		own := netip.MustParsePrefix(fmt.Sprintf("10.244.%d.2/24", n))
		nodes = append(nodes, overlay.Node{Instance: fmt.Sprint("i-", n), Addresses: []netip.Addr{host.Address}, Pods: []netip.Prefix{own.Masked()}})
		pods = append(pods, i.pod(host, own))
	}

	for n, host := range hosts {
		var kernel *overlay.Kernel
		check(t, host.Within(func() (err error) { kernel, err = overlay.Open(); return err }))
		t.Cleanup(kernel.Close)
		_, err := kernel.Apply(overlay.Want(nodes[n], []overlay.Node{nodes[1-n]}), false)
		check(t, err)
	}
	i.survive(func() error { return connect(pods[1].Space, pods[0].Addresses[0]) })
}

func TestPrefix(t *testing.T) {
	i := launch(t)
	address := netip.MustParsePrefix("10.61.32.18/28")
	check(t, i.Assign(address))
	i.tell(firstMAC, "ipv4-prefix", address.Masked())
	i.pod(i.Host, address)
	i.survive(func() error { return connect(i.peer.Space, address.Addr()) })
}

// With network.mode none, the plugin's rules and routes must stay. These are the kinds that Cilium and the Amazon VPC CNI plugin add.
func TestAnotherPlugin(t *testing.T) {
	i := launch(t)
	i.ip(i.Host, "rule add from 10.244.0.2 table 2 priority 1536", "route add default via 10.61.0.1 dev eth0 onlink table 2")
	i.survive(func() error {
		if route := i.run("sh", "-c", "ip rule list priority 1536; ip route show table 2"); strings.Count(route, "\n") != 1 {
			return fmt.Errorf("the rule or the route is gone: %q", route)
		}
		return nil
	})
}

// This is why an image for a plugin that uses secondary addresses needs eni_pods.
func TestTheScriptsTakeSecondaryAddresses(t *testing.T) {
	i := launch(t)
	const pod = "10.61.0.99"
	i.tell(firstMAC, "local-ipv4s", firstAt.String()+"\n"+pod)
	i.run("systemctl", "start", "refresh-policy-routes@eth0.service")
	i.eventually("the host has the pod's address", func() error {
		_, err := i.machine.Run(t.Context(), "sh", "-c", "ip address show dev eth0 | grep -F "+pod)
		return err
	})
}
