package finder

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/discovery/gossip"
	"rekindle/agent/discovery/gossip/gossiptest"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/store"
)

// A key is added as by `rekindle gossip rotate`. Three masters complete the rotation while two minions only read the keyring. No node ever
// loses contact with another.
func TestMastersEndARotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		before, version, err := gossip.EnsureKeyring(t.Context(), records)
		if err != nil {
			t.Fatal(err)
		}
		network := &gossiptest.Network{Latency: time.Millisecond}
		ctx, cancel := context.WithCancel(t.Context())
		defer func() {
			cancel()
			time.Sleep(time.Minute) // fake time: let memberlist's goroutines exit
		}()
		first := netip.MustParseAddrPort("10.0.0.1:3987")
		var all []*gossip.Gossip
		for i := range byte(5) {
			at := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, i + 1}), first.Port())
			self := peer.Peer{Instance: fmt.Sprint("i-", i), Node: "n", Role: "minion", Addresses: []netip.Addr{at.Addr()}}
			if i < 3 {
				self.Role, self.API, self.APIPort = "master", peer.Healthy, 6443
			}
			g, err := gossip.Start(gossip.Options{Cluster: "prod", Self: self, Bind: at.Addr(), Keys: before, Transport: network.Transport(at),
				Seeds: func(context.Context) []gossip.Seed { return []gossip.Seed{{At: first, Through: "static"}} }})
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, g)
			f := &finder{Signals: newSignals(), Base: node.New(t.TempDir(), "", nil, slog.New(slog.DiscardHandler), false),
				cloud: node.Cloud{Records: records}, own: self, self: self}
			go func() { _ = g.Run(ctx) }()
			go f.syncKeys(ctx, g, version)
			time.Sleep(7 * time.Second) // stagger the starts
		}
		time.Sleep(5 * time.Minute) // the delay before a step must count from the rotation, not from the first read of the keyring
		next, err := before.Rotate(time.Now())
		if err == nil {
			err = gossip.WriteKeyring(t.Context(), records, next, version)
		}
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		var steps []time.Duration
		last := next
		for time.Since(began) < 20*time.Minute && len(steps) < 2 {
			time.Sleep(time.Second)
			for i, g := range all {
				if g.NumLive() != len(all) {
					t.Fatalf("%s into the rotation node %d sees %d nodes", time.Since(began), i, g.NumLive())
				}
			}
			now, _, err := gossip.ReadKeyring(t.Context(), records)
			if err != nil {
				t.Fatal(err)
			}
			if now.Primary.ID != last.Primary.ID || len(now.Others) != len(last.Others) {
				steps, last = append(steps, time.Since(began)), now
			}
		}
		if len(steps) != 2 || last.Primary.ID != next.Others[0].ID || len(last.Others) != 0 {
			t.Fatalf("after %s: steps at %v, primary %s and %d others", time.Since(began), steps, last.Primary.ID, len(last.Others))
		}
		t.Log("steps at", steps)
		if steps[0] < rotationStepDelay || steps[1]-steps[0] < rotationStepDelay || steps[1] > 12*time.Minute {
			t.Errorf("steps at %v: want each %s after the one before, and the last within 12 min", steps, rotationStepDelay)
		}
		time.Sleep(2 * time.Minute) // let every node read the final keyring
		for i, g := range all {
			if g.NumLive() != len(all) {
				t.Errorf("after the rotation node %d sees %d nodes", i, g.NumLive())
			}
		}
		for key, ring := range map[string]gossip.Keyring{"old": before, "new": last} {
			at := netip.AddrPortFrom(netip.MustParseAddr("10.0.0.9"), first.Port())
			late, err := gossip.Start(gossip.Options{Cluster: "prod", Bind: at.Addr(), Keys: ring, Transport: network.Transport(at),
				Self: peer.Peer{Instance: "i-" + key, Node: "n", Role: "minion", Addresses: []netip.Addr{at.Addr()}}})
			if err != nil {
				t.Fatal(err)
			}
			if _, err := late.Join(ctx, []gossip.Seed{{At: first}}); (err == nil) != (key == "new") {
				t.Errorf("joining with the %s key: %v", key, err)
			}
			if err := late.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}
