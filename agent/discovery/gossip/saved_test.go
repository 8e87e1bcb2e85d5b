package gossip

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rekindle/agent/discovery/gossip/gossiptest"
	"rekindle/agent/node/peer"
)

func TestKnownRefused(t *testing.T) {
	file := func(peers string) string { return `{"cluster":"one.example","peers":[` + peers + `]}` }
	many := strings.Repeat(`{"instance":"i-1","at":"10.0.0.1:3987"},`, maxSavedPeers)
	if _, err := parseSavedPeers("one.example", []byte(file(`{"instance":"i-1","at":"10.0.0.1:3987","more":1}`))); err != nil {
		t.Error(err)
	}
	for name, text := range map[string]string{
		"empty": "", "cut": file("")[:20], "another cluster": strings.Replace(file(""), "one", "two", 1),
		"no port": file(`{"instance":"i-1","at":"10.0.0.1:0"}`), "no address": file(`{"instance":"i-1"}`),
		"0.0.0.0": file(`{"instance":"i-1","at":"0.0.0.0:1"}`), "no instance": file(`{"at":"10.0.0.1:1"}`),
		"a role of two lines": file(`{"instance":"i-1","at":"10.0.0.1:1","role":"a\nb"}`),
		"too many":            file(many + `{"instance":"i-2","at":"10.0.0.2:3987"}`), "too long": file(strings.Repeat(" ", maxSavedSize)),
	} {
		if peers, err := parseSavedPeers("one.example", []byte(text)); err == nil {
			t.Errorf("%s: reads as %v", name, peers)
		}
	}
}

// A corrupt state file does not prevent startup.
func TestBadStateFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		path := filepath.Join(t.TempDir(), "peers.json")
		if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
		all := l.nodes(1, 2)
		defer stop(all...)
		o := l.options(3)
		o.State = path
		n := l.start(o)
		defer stop(n)
		if _, err := n.Join(t.Context(), []Seed{{address(1), "static"}}); err != nil {
			t.Error(err)
		}
		time.Sleep(2 * time.Minute)
		data, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(data), "10.0.0.2:3987") {
			t.Errorf("%s, error %v", data, err)
		}
	})
}

func FuzzKnown(f *testing.F) {
	f.Add([]byte(`{"cluster":"one","peers":[{"instance":"i-1","at":"10.0.0.1:3987","role":"master"}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		peers, err := parseSavedPeers("one", data)
		if err == nil && len(peers) > maxSavedPeers {
			t.Fatalf("%d peers", len(peers))
		}
		for _, p := range peers {
			if checkAddress(p.At.Addr()) != nil || p.At.Port() == 0 || !isToken(p.Instance) || !isToken(p.Role) {
				t.Fatalf("%+v was read", p)
			}
		}
	})
}

// A node's metadata reaches all peers within 2 s, however often it changes.
func TestUpdate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.nodes(1, 10)
		defer stop(all...)
		l.within(10*time.Second, all, "together", func(n *node) bool { return n.living() == instances(1, 10) })
		time.Sleep(time.Minute)
		for len(all[5].Changed()) > 0 {
			<-all[5].Changed()
		}
		p := peerOf(1)
		for i := range 100 {
			p.Version = fmt.Sprint(i)
			if err := all[0].Update(p); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Millisecond)
		}
		l.within(2*time.Second, all, "up to date", func(n *node) bool { return n.Peers()[0].Version == "99" })
		if n := all[5].members.eventCounts()["update"]; n == 0 || n > 4 {
			t.Errorf("%d updates for 100 changes of a second", n)
		}
		if len(all[5].Changed()) != 1 {
			t.Error("nobody was told")
		}
		if err := all[0].Update(peerOf(2)); err == nil {
			t.Error("a node became another instance")
		}
		p.Zone = "a zone"
		if err := all[0].Update(p); err == nil {
			t.Error("a zone with a space was told")
		}
	})
}

// A peer that misses a probe is suspect until it refutes that. It still counts as live.
func TestSuspect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		all := l.nodes(1, 3)
		defer stop(all...)
		l.within(10*time.Second, all, "together", func(n *node) bool { return n.living() == instances(1, 3) })
		l.network.Block(func(from, to netip.AddrPort) bool { return from == address(3) || to == address(3) })
		l.within(10*time.Second, all[:1], "3 suspect", func(n *node) bool { return n.state(instance(3)) == peer.Suspect })
		if all[0].living() != instances(1, 3) {
			t.Error("a suspect does not count")
		}
		l.network.Block(nil)
		l.within(5*time.Second, all, "3 alive", func(n *node) bool { return n.state(instance(3)) == peer.Alive })
	})
}

// TestSockets runs three nodes on real sockets, and reads their metrics.
func TestSockets(t *testing.T) {
	keys := NewKeyring(time.Now())
	registry := prometheus.NewRegistry()
	var all []*Gossip
	l := &lab{T: t, network: &gossiptest.Network{}}
	var running []*node
	for n := range 3 {
		self := peerOf(n + 1)
		at := netip.AddrFrom4([4]byte{127, 77, 0, byte(n + 1)})
		self.Addresses = []netip.Addr{at}
		o := Options{Cluster: "one", Self: self, Bind: at, Keys: keys}
		if n == 0 {
			o.Registry = registry
		}
		g := l.start(o)
		defer g.stop()
		running = append(running, g)
		all = append(all, g.Gossip)
	}
	for _, g := range all {
		n, err := g.Join(t.Context(), []Seed{{netip.MustParseAddrPort("127.77.0.1:3987"), "static"}})
		if err != nil || n > 1 {
			t.Errorf("%d answered: %v", n, err)
		}
	}
	l.within(10*time.Second, running, "together", func(n *node) bool { return n.NumLive() == 3 })
	metrics, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]float64{}
	for _, family := range metrics {
		for _, m := range family.GetMetric() {
			name := family.GetName()
			for _, label := range m.GetLabel() {
				name += " " + label.GetValue()
			}
			values[name] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	if values["rekindle_gossip_members alive"] != 3 || values["rekindle_gossip_changes_total join"] != 3 ||
		values["rekindle_gossip_bytes_total sent"] == 0 || values["rekindle_gossip_bytes_total received"] == 0 {
		t.Errorf("%v", values)
	}
	if _, there := values["rekindle_gossip_refused_total key"]; !there {
		t.Error("a reason without refusals has no series: its first one would not be a rise")
	}
	// Join does not hang on an address that never answers.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := all[0].Join(ctx, []Seed{{netip.MustParseAddrPort(silent.Addr().String()), "static"}}); err == nil {
		t.Error("joined a peer that never answered")
	}
}
