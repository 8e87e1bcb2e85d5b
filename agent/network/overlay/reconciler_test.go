package overlay

import (
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rekindle/agent/host"
	"rekindle/agent/network/podnet"
	"rekindle/agent/node/peer"
	"rekindle/internal/latest"
)

// kernelNotes is a fake dataplane that records the reconciler's calls.
type kernelNotes struct {
	want    State
	adopt   bool
	removed int
	err     error
}

func (k *kernelNotes) Apply(want State, adopt bool) (int, error) {
	k.want, k.adopt = want, adopt
	return 1, k.err
}
func (k *kernelNotes) Remove() error { k.removed++; return nil }
func (k *kernelNotes) Close()        {}

// startOverlay simulates an agent start at time now on node i-1 (10.0.0.1), with its files under root.
func startOverlay(t *testing.T, root string, now time.Time) (*Reconciler, *kernelNotes) {
	t.Helper()
	k := &kernelNotes{}
	o := &Reconciler{Host: host.New(root),
		Settings: Settings{Cluster: "prod", Instance: "i-1", Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")}, Gossip: true},
		Logger:   slog.New(slog.DiscardHandler), Claim: latest.New[peer.Claim](), Granted: func() []Node { return nil },
		open: func() (dataplane, error) { return k, nil }}
	if err := o.Host.MkdirAll("/var/lib/rekindle"); err != nil {
		t.Fatal(err)
	}
	o.load(now)
	return o, k
}

func peerStatus(state peer.State, instance, address, pods string, since time.Time) peer.Status {
	p := peer.Status{State: state, Since: since, Mode: "gossip", Peer: peer.Peer{Instance: instance,
		Addresses: []netip.Addr{netip.MustParseAddr(address)}}}
	if pods != "" {
		p.Pods, p.PodsSince = []netip.Prefix{netip.MustParsePrefix(pods)}, since
	}
	return p
}

// ways formats the next hop of each pod network.
func (k *kernelNotes) ways() string {
	var all []string
	for _, to := range []string{"10.244.2.0/24", "10.244.3.0/24"} {
		if r, ok := k.want.Routes[netip.MustParsePrefix(to)]; ok {
			all = append(all, to+" "+r.Via.String())
		}
	}
	return strings.Join(all, ", ")
}

func TestOverlayOutlivesSilenceAndRestarts(t *testing.T) {
	root, now := t.TempDir(), time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	ours := podnet.Pods{Mode: "overlay", Networks: []netip.Prefix{netip.MustParsePrefix("10.244.1.0/24")}}
	self := peerStatus(peer.Alive, "i-1", "10.0.0.1", "", now)
	two, three := peerStatus(peer.Alive, "i-2", "10.0.0.2", "10.244.2.0/24", now), peerStatus(peer.Alive, "i-3", "10.0.0.3", "10.244.3.0/24", now)
	const both = "10.244.2.0/24 10.0.0.2, 10.244.3.0/24 10.0.0.3"

	o, k := startOverlay(t, root, now)
	look := func(step string, pods podnet.Pods, want string, seen ...peer.Status) {
		t.Helper()
		if err := o.reconcile(t.Context(), pods, append(seen, self), now); err != nil {
			t.Errorf("%s: %v", step, err)
		}
		if got := k.ways(); got != want {
			t.Errorf("%s: %s, want %s", step, got, want)
		}
	}
	look("nobody knows this node's pods", podnet.Pods{}, "", two, three)
	look("both live", ours, both, two, three)
	if claim, _, _ := o.Claim.Get(); len(claim.Pods) != 1 || !claim.Since.Equal(now) {
		t.Errorf("the others are told %+v", claim)
	}
	if !k.adopt {
		t.Error("entries of a run that left no record were removed at once")
	}
	two.State = peer.Dead
	look("one is dead", ours, both, two, three)
	look("gossip is split", ours, both)

	given := now
	now = now.Add(48 * time.Hour)
	o, k = startOverlay(t, root, now)
	look("a boot while the API server is away", podnet.Pods{}, both)
	look("its Node has no pod network yet", podnet.Pods{Mode: "overlay"}, both)
	look("the same pods as before", ours, both)
	if claim, _, _ := o.Claim.Get(); !claim.Since.Equal(given) {
		t.Errorf("after a restart this node claims its network since %s, and had it since %s", claim.Since, given)
	}
	if k.adopt {
		t.Error("with a record nothing stale is removed")
	}
	moved := peerStatus(peer.Alive, "i-4", "10.0.0.4", "10.244.2.0/24", now)
	look("a network is given to another node", ours, "10.244.2.0/24 10.0.0.4, 10.244.3.0/24 10.0.0.3", two, moved)
	look("the other way round", ours, "10.244.2.0/24 10.0.0.4, 10.244.3.0/24 10.0.0.3", moved, two)

	if look("another network takes over", podnet.Pods{Mode: "none"}, k.ways()); k.removed != 1 {
		t.Error("the device is still there")
	}
	if claim, _, _ := o.Claim.Get(); len(claim.Pods) != 0 {
		t.Errorf("the others are told %v still", claim.Pods)
	}
}

func TestOverlaySaysWhatIsMissing(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	root := t.TempDir()
	o, k := startOverlay(t, root, now)
	k.err = errors.New("no module")
	if err := o.reconcile(t.Context(), podnet.Pods{Mode: "overlay"}, nil, now); !errors.Is(err, k.err) {
		t.Errorf("%v", err)
	}
	o.Gossip = false
	if err := o.reconcile(t.Context(), podnet.Pods{Mode: "overlay"}, nil, now); err == nil || !strings.Contains(err.Error(), "set discovery.mode to auto or gossip, and discovery.gossip.members to all") {
		t.Errorf("minions without gossip: %v", err)
	}
	path, err := o.Host.Path(RecordPath)
	if err == nil {
		err = os.WriteFile(path, []byte("{"), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if o, k = startOverlay(t, root, now); o.reconcile(t.Context(), podnet.Pods{}, nil, now) != nil || !k.adopt {
		t.Error("a record that is no record: entries in the kernel must stay for a while")
	}
	if o.reconcile(t.Context(), podnet.Pods{}, nil, now.Add(adoptPeriod)) != nil || k.adopt {
		t.Error("they stay for ever")
	}
}

// Once the masters sign, gossip neither adds a route nor takes one away. A route from before stays for a minute.
func TestOverlayFollowsGrants(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	ours := podnet.Pods{Mode: "overlay", Networks: []netip.Prefix{netip.MustParsePrefix("10.244.1.0/24")}}
	o, k := startOverlay(t, t.TempDir(), now)
	var guard podnet.Guard
	o.install = func(g podnet.Guard) error { guard = g; return nil }
	look := func(step, want string, seen ...peer.Status) {
		t.Helper()
		if err := o.reconcile(t.Context(), ours, seen, now); err != nil || k.ways() != want {
			t.Errorf("%s: %s, %v; want %s", step, k.ways(), err, want)
		}
	}
	claim := peerStatus(peer.Alive, "i-9", "10.0.0.9", "10.244.3.0/24", now)
	look("a claim", "10.244.3.0/24 10.0.0.9", claim)

	o.Granted = func() []Node { return []Node{node(1), node(2)} }
	look("the first grants", "10.244.2.0/24 10.0.0.2, 10.244.3.0/24 10.0.0.9", claim)
	now = now.Add(grantGrace)
	look("a minute later", "10.244.2.0/24 10.0.0.2", claim)
	look("a false departure", "10.244.2.0/24 10.0.0.2", peerStatus(peer.Left, "i-2", "10.0.0.2", "", now))

	look("gossip is split", "10.244.2.0/24 10.0.0.2")
	if !slices.Equal(guard.Nodes, node(2).Addresses) {
		t.Errorf("VXLAN is accepted from %v, want from the node that has a route", guard.Nodes)
	}
}
