package finder

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/discovery/gossip"
	"rekindle/agent/discovery/gossip/gossiptest"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
)

// A node's pod CIDRs reach its peer within seconds, and survive a health update.
func TestPodsTravel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, keys := &gossiptest.Network{Latency: time.Millisecond}, gossip.NewKeyring(time.Now())
		ctx, cancel := context.WithCancel(t.Context())
		defer func() {
			cancel()
			time.Sleep(time.Minute) // fake time: let memberlist's goroutines exit
		}()
		var all []*gossip.Gossip
		var own peer.Peer
		for i := range byte(2) {
			at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i + 1}), 3987)
			own = peer.Peer{Instance: fmt.Sprint("i-", i+1), Node: "n", Role: "minion", Addresses: []netip.Addr{at.Addr()}}
			g, err := gossip.Start(gossip.Options{Cluster: "prod", Self: own, Bind: at.Addr(), Keys: keys, Transport: network.Transport(at),
				Seeds: func(context.Context) []gossip.Seed {
					return []gossip.Seed{{At: netip.MustParseAddrPort("10.0.0.1:3987"), Through: "static"}}
				}})
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, g)
			go func() { _ = g.Run(ctx) }()
		}
		f := &finder{Signals: newSignals(), Base: node.New(t.TempDir(), "", nil, slog.New(slog.DiscardHandler), false), own: own, self: own, gossip: all[1],
			wake: make(chan struct{}, 1)}
		go f.advertisePods(ctx)
		time.Sleep(5 * time.Second) // let the nodes find each other
		pods := []netip.Prefix{netip.MustParsePrefix("10.244.2.0/24")}
		f.Claim.Set(peer.Claim{Pods: pods, Since: time.Now().UTC()}, nil)
		time.Sleep(2 * time.Second)
		f.advertise(func(p *peer.Peer) { p.Etcd = peer.Healthy })
		time.Sleep(2 * time.Second)
		peers := all[0].Peers()
		if len(peers) != 2 || !slices.Equal(peers[1].Pods, pods) || peers[1].Etcd != peer.Healthy {
			t.Errorf("the other node sees %+v", peers)
		}
	})
}
