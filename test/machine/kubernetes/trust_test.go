//go:build kubernetes

package main

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"rekindle/agent/discovery"
	"rekindle/agent/discovery/gossip"
	"rekindle/agent/node/peer"
)

// routes returns the overlay's routes and the cluster's names on every machine.
func (w *world) routes(ctx context.Context) (string, error) {
	var all []string
	for _, m := range w.Machines() {
		out, err := m.Run(ctx, "sh", "-c", "ip route show proto 114; cat /run/rekindle/hosts")
		if err != nil {
			return "", err
		}
		all = append(all, m.ID+"\n"+out)
	}
	slices.Sort(all)
	return strings.Join(all, ""), nil
}

// liar joins gossip with a minion's key. It says that it is a master, and that it owns the minion's pods, a master's address and the
// metadata service.
func (w *world) liar() (*gossip.Gossip, error) {
	minion, master := w.of("minion")[0], w.of("master")[0]
	data, err := os.ReadFile(minion.Path("/var/lib/rekindle/gossip/keyring.json"))
	if err != nil {
		return nil, err
	}
	keys, err := gossip.ParseKeyring(data)
	if err != nil {
		return nil, err
	}
	now, err := minion.Status()
	if err != nil {
		return nil, err
	}

	own := w.Net.Gateway()
	says := peer.Peer{Instance: "i-liar", Role: "master", Addresses: []netip.Addr{own}, API: peer.Healthy, APIPort: 6443, PodsSince: time.Now(),
		Pods: []netip.Prefix{netip.MustParsePrefix(now.Network.Pods[0]), discovery.Single(master.PrivateIP), netip.MustParsePrefix("169.0.0.0/8")}}
	return gossip.Start(gossip.Options{Cluster: now.Identity.Cluster, Self: says, Bind: own, Keys: keys})
}

// lies shows that every node hears a liar, and changes nothing.
func lies(ctx context.Context, w *world) error {
	before, err := w.routes(ctx)
	if err != nil {
		return err
	}
	if !strings.Contains(before, "vxlan.rekindle") {
		return fmt.Errorf("there is no overlay to protect:\n%s", before)
	}
	liar, err := w.liar()
	if err != nil {
		return err
	}
	defer liar.Close()
	if _, err := liar.Join(ctx, []gossip.Seed{{At: netip.AddrPortFrom(w.of("master")[0].PrivateIP, gossip.DefaultPort)}}); err != nil {
		return err
	}

	if err := w.Await(ctx, "all nodes to doubt the liar", func(context.Context) error {
		for _, m := range w.Machines() {
			if now, err := m.Status(); err != nil || !slices.Contains(now.Discovery.Unconfirmed, "i-liar") {
				return fmt.Errorf("%s does not (%w)", m.ID, err)
			}
		}
		return nil
	}); err != nil {
		return err
	}
	if err := names(ctx, w); err != nil {
		return err
	}
	if after, err := w.routes(ctx); err != nil || after != before {
		return fmt.Errorf("routes and names were\n%s\nand are now\n%s (%w)", before, after, err)
	}
	return liar.Leave(ctx)
}

// ownPodNetwork registers a Node as its kubelet would, with and without a pod network of its choice.
func ownPodNetwork(ctx context.Context, w *world) error {
	register := func(spec string) error {
		_, err := w.KubectlInput(ctx, "{apiVersion: v1, kind: Node, metadata: {name: second}, spec: {"+spec+"}}",
			"create", "--dry-run=server", "--validate=false", "--as=system:node:second", "--as-group=system:nodes", "-f", "-")
		return err
	}
	if err := register(""); err != nil {
		return err
	}
	if err := register("podCIDR: 100.96.0.0/24"); err == nil || !strings.Contains(err.Error(), "cannot choose its own pod networks") {
		return fmt.Errorf("a Node with a pod network of its choice: %w", err)
	}
	return nil
}

// agentPorts connects from a pod to the master's API server, which works, and to the agents' ports, which does not.
func agentPorts(ctx context.Context, w *world) error {
	master := w.of("master")[0].PrivateIP
	for at, open := range map[netip.AddrPort]bool{
		netip.AddrPortFrom(master, 6443): true, netip.AddrPortFrom(master, 3988): false, netip.AddrPortFrom(master, 3987): false,
		netip.AddrPortFrom(w.of("minion")[0].PrivateIP, 3987): false, netip.AddrPortFrom(w.of("minion")[1].PrivateIP, 3987): false,
	} {
		if _, err := w.inClient(ctx, "/agnhost", "connect", "--timeout=2s", at.String()); (err == nil) != open {
			return fmt.Errorf("a pod connects to %s, which should be open: %t: %w", at, open, err)
		}
	}
	return nil
}
