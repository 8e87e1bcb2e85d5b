package overlay

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

var start = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

var byValue = cmp.Options{cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}), cmpopts.EquateEmpty()}

// node returns node i-n at 10.0.0.n with the given pod networks, by default 10.244.n.0/24.
func node(n byte, pods ...string) Node {
	if len(pods) == 0 {
		pods = []string{fmt.Sprintf("10.244.%d.0/24", n)}
	}
	all := Node{Instance: fmt.Sprintf("i-%d", n), Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, n})},
		Since: start.Add(time.Duration(n) * time.Minute), Seen: start.Truncate(time.Hour)}
	for _, p := range pods {
		all.Pods = append(all.Pods, netip.MustParsePrefix(p))
	}
	return all
}

func with(n Node, change func(*Node)) Node { change(&n); return n }

func dual(n Node, address string) Node {
	n.Addresses = append(slices.Clone(n.Addresses), netip.MustParseAddr(address))
	return n
}

func TestWant(t *testing.T) {
	routed := func(n *Node) { n.Routed = true }
	six := func(n *Node) {
		n.Addresses = []netip.Addr{netip.MustParseAddr("fd00::" + strings.TrimPrefix(n.Instance, "i-"))}
	}
	for name, test := range map[string]struct {
		self    Node
		others  []Node
		routes  string // "to via source", in order
		refused string // substring of the single expected reason
	}{
		"two others":            {node(1), []Node{node(2), node(3)}, "10.244.2.0/24 10.0.0.2 10.244.1.0, 10.244.3.0/24 10.0.0.3 10.244.1.0", ""},
		"no pods here, not yet": {Node{Instance: "i-1", Addresses: node(1).Addresses}, []Node{node(2)}, "", ""},
		"both routed":           {with(node(1), routed), []Node{with(node(2), routed), node(3)}, "10.244.3.0/24 10.0.0.3 10.244.1.0", ""},
		"one routed, with many": {node(1), []Node{with(node(2, "10.0.9.0/28", "10.0.9.32/28"), routed)},
			"10.0.9.0/28 10.0.0.2 10.244.1.0, 10.0.9.32/28 10.0.0.2 10.244.1.0", ""},
		"the later claim has it":         {node(1), []Node{node(3, "10.244.9.0/24"), node(2, "10.244.9.0/24")}, "10.244.9.0/24 10.0.0.3 10.244.1.0", "belongs to i-3"},
		"a part of an older claim":       {node(1), []Node{node(2, "10.244.8.0/23"), node(3, "10.244.9.0/24")}, "10.244.9.0/24 10.0.0.3 10.244.1.0", "belongs to i-3"},
		"all around an older claim":      {node(1), []Node{node(3, "10.244.8.0/23"), node(2, "10.244.9.0/24")}, "10.244.8.0/23 10.0.0.3 10.244.1.0", "belongs to i-3"},
		"ours":                           {node(1), []Node{node(2, "10.244.1.0/24")}, "", "belongs to this node"},
		"around our address":             {node(1), []Node{node(2, "10.0.0.0/24")}, "", "this node's address 10.0.0.1"},
		"around the other's own address": {node(1), []Node{node(2, "10.0.0.2/31")}, "", "contains the node's own address"},
		"pods of IPv6": {dual(node(1, "10.244.1.0/24", "fd01:0:0:1::/64"), "fd00::1"),
			[]Node{dual(node(2, "10.244.2.0/24", "fd01:0:0:2::/64"), "fd00::2")},
			"10.244.2.0/24 10.0.0.2 10.244.1.0, fd01:0:0:2::/64 fe80::72:aff:fe00:2 fd01:0:0:1::", ""},
		"pods of IPv6 there only": {node(1), []Node{dual(node(2, "fd01:0:0:2::/64"), "fd00::2")}, "", ""},
		"nodes of IPv6": {with(node(1, "fd01:0:0:1::/64"), six), []Node{with(node(2, "fd01:0:0:2::/64"), six)},
			"fd01:0:0:2::/64 " + macOf(netip.MustParseAddr("fd00::2")).linkLocal().String() + " fd01:0:0:1::", ""},
		"no common family": {node(1), []Node{with(node(2), six)}, "", "no address that 10.0.0.1 reaches"},
	} {
		s := Want(test.self, test.others)
		var routes []string
		for _, to := range slices.SortedFunc(maps.Keys(s.Routes), netip.Prefix.Compare) {
			routes = append(routes, fmt.Sprintf("%s %s %s", to, s.Routes[to].Via, s.Routes[to].Source))
		}
		if got := strings.Join(routes, ", "); got != test.routes {
			t.Errorf("%s: routes %s, want %s", name, got, test.routes)
		}
		if got := strings.Join(s.Refused, ", "); test.refused == "" && got != "" || !strings.Contains(got, test.refused) {
			t.Errorf("%s: refused %q, want %q", name, got, test.refused)
		}
	}
}

// For any set of claims, each address has at most one route, the latest claim wins, each route has the entries it depends on, and the
// order of the nodes does not matter.
func TestWantProperty(t *testing.T) {
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 7))
		var all []Node
		for n := range byte(2 + random.IntN(12)) {
			one := node(n + 1)
			one.Since, one.Routed, one.Pods = start.Add(time.Duration(random.IntN(5))*time.Second), random.IntN(3) == 0, nil
			for range random.IntN(4) {
				a := netip.AddrFrom4([4]byte{10, 244, byte(random.IntN(4)), byte(random.IntN(256))})
				p, err := a.Prefix(22 + random.IntN(8))
				if err != nil {
					t.Fatal(err)
				}
				one.Pods = append(one.Pods, p)
			}
			all = append(all, one)
		}
		self, others := all[0], all[1:]
		s := Want(self, others)
		for to, r := range s.Routes {
			mac, ok := s.Neighbours[r.Via]
			if at := s.Forwards[mac]; !ok || !at.IsValid() || !slices.Contains(s.Addresses, r.Source) {
				t.Fatalf("seed %d: the route to %s misses something: %+v", seed, to, s)
			}
			i := slices.IndexFunc(others, func(n Node) bool { return n.Addresses[0] == s.Forwards[mac] })
			if i < 0 || !slices.Contains(others[i].Pods, to) {
				t.Fatalf("seed %d: %s leads to a node that does not claim it", seed, to)
			}
			for _, n := range others {
				for _, p := range n.Pods {
					_, has := s.Routes[p]
					if p != to && has && p.Overlaps(to) {
						t.Fatalf("seed %d: two ways to %s and %s", seed, p, to)
					}
					if p == to && n.Since.After(others[i].Since) {
						t.Fatalf("seed %d: %s is with %s, and %s was given it later", seed, to, others[i].Instance, n.Instance)
					}
				}
			}
			for _, p := range self.Pods {
				if p.Overlaps(to) {
					t.Fatalf("seed %d: %s leads away from this node's %s", seed, to, p)
				}
			}
		}
		if len(s.Neighbours) > len(s.Routes) || len(s.Forwards) > len(s.Neighbours) {
			t.Fatalf("seed %d: entries that no route needs: %+v", seed, s)
		}
		random.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		if diff := cmp.Diff(s, Want(self, others), byValue); diff != "" {
			t.Fatalf("seed %d: the order of nodes counts:\n%s", seed, diff)
		}
	}
}

func TestMACsAreLocalAndDiffer(t *testing.T) {
	seen := map[MAC]string{}
	for i := range 3000 {
		for _, a := range []netip.Addr{netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)}), netip.MustParseAddr(fmt.Sprintf("fd00::%x", i+1))} {
			mac := macOf(a)
			if mac[0]&3 != 2 {
				t.Fatalf("%s: %s is no local unicast address", a, mac)
			}
			if was := seen[mac]; was != "" {
				t.Fatalf("%s has the MAC of %s", a, was)
			}
			seen[mac] = a.String()
		}
	}
}

func TestMTU(t *testing.T) {
	if four, six := MTU(netip.MustParseAddr("10.0.0.1"), 9001), MTU(netip.MustParseAddr("fd00::1"), 9001); four != 8951 || six != 8931 {
		t.Errorf("%d and %d", four, six)
	}
}

// BenchmarkWant measures Want for one node of the largest cluster.
func BenchmarkWant(b *testing.B) {
	var others []Node
	for i := range 3000 {
		n := node(1, fmt.Sprintf("10.%d.%d.0/24", 100+i>>8, i&255))
		n.Instance, n.Addresses[0] = fmt.Sprint("i-", i), netip.AddrFrom4([4]byte{10, 1, byte(i >> 8), byte(i)})
		others = append(others, n)
	}
	for b.Loop() {
		if s := Want(node(200), others); len(s.Routes) != 3000 {
			b.Fatal(len(s.Routes))
		}
	}
}
