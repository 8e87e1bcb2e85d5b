package gossip

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/hashicorp/memberlist"

	"rekindle/agent/node/peer"
)

// withPods returns a peer with n VPC prefixes.
func withPods(n int) peer.Peer {
	p := peerOf(1)
	p.Routed, p.PodsSince = true, time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for i := range n {
		p.Pods = append(p.Pods, netip.MustParsePrefix(fmt.Sprintf("10.0.%d.%d/28", i/16, i%16*16)))
	}
	return p
}

func TestPodsRoundTrip(t *testing.T) {
	dual := withPods(1)
	dual.Routed = false
	dual.Pods = []netip.Prefix{netip.MustParsePrefix("10.244.7.0/24"), netip.MustParsePrefix("fd01:0:0:7::/64"), netip.MustParsePrefix("fd01::8:0:0:0/80")}
	for name, want := range map[string]peer.Peer{"one": withPods(1), "as many as fit": withPods(50), "dual": dual} {
		data, err := meta{peer: want}.encode("one.example")
		if err != nil {
			t.Fatal(err)
		}
		got, err := decode("one.example", want.Instance, data)
		if diff := cmp.Diff(want, got.peer, cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{})); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", name, err, diff)
		}
	}
}

// Pod CIDRs never push the metadata over the size limit, so a node can always join.
func TestPodsTakeTheRoomThatIsLeft(t *testing.T) {
	bare, err := meta{peer: peerOf(1)}.encode("one.example")
	if err != nil {
		t.Fatal(err)
	}
	was := -1
	for longer := range memberlist.MetaMaxSize - len(bare) + 1 {
		p := withPods(60)
		p.Node += strings.Repeat("n", min(longer, maxName-len(p.Node)))
		p.Zone += strings.Repeat("z", min(longer-(len(p.Node)-len(peerOf(1).Node)), maxToken-len(p.Zone)))
		rest := longer - (len(p.Node) - len(peerOf(1).Node)) - (len(p.Zone) - len(peerOf(1).Zone))
		p.Version += strings.Repeat("v", min(rest, maxToken-len(p.Version)))
		data, err := meta{peer: p}.encode("one.example")
		if err != nil {
			t.Fatalf("%d bytes more: %v", longer, err)
		}
		got, err := decode("one.example", p.Instance, data)
		if err != nil {
			t.Fatal(err)
		}
		n := len(got.peer.Pods)
		if longer == 0 && n != 50 || was >= 0 && (n > was || n < was-1) {
			t.Fatalf("%d bytes more: %d networks, %d before", longer, n, was)
		}
		if missed := memberlist.MetaMaxSize - len(data); n < 50 && n > 0 && missed >= 5 {
			t.Fatalf("%d bytes more: %d networks, and %d bytes are unused", longer, n, missed)
		}
		was = n
	}
	t.Logf("%d networks with the longest names", was)
}

func TestPodsRefused(t *testing.T) {
	good, err := meta{peer: peerOf(1)}.encode("one.example")
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string][]byte{
		"no network": {0, 1, 2, 3, 4}, "cut off": {0, 1, 2, 3, 4, 24, 10, 0}, "bits after the prefix": {0, 1, 2, 3, 4, 12, 10, 255},
		"everything": {0, 1, 2, 3, 4, 0}, "loopback": {0, 1, 2, 3, 4, 8, 127}, "IPv4 with 40 bits": {0, 1, 2, 3, 4, 40, 1, 2, 3, 4, 5},
		"link-local": {0, 1, 2, 3, 4, 16, 169, 254},
	} {
		data := sum(append(append(append([]byte{}, good...), tagPods, byte(len(value))), value...))
		if m, err := decode("one.example", instance(1), data); err == nil {
			t.Errorf("%s: reads as %v", name, m.peer.Pods)
		}
	}
}
