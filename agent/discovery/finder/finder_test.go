package finder

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"rekindle/agent/config"
	"rekindle/agent/discovery/apiproxy"
	"rekindle/agent/discovery/grant"
	"rekindle/agent/etcd"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/plan"
	"rekindle/internal/latest"
)

func TestHostLines(t *testing.T) {
	names := map[string][]netip.Addr{
		"etcd-a.internal.prod": {netip.MustParseAddr("10.0.0.1")},
		"api.internal.prod":    {netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::2")},
		"empty.internal.prod":  nil,
	}
	want := "10.0.0.1 api.internal.prod\nfd00::2 api.internal.prod\n10.0.0.1 etcd-a.internal.prod\n"
	for range 20 { // map iteration order is random
		if got := string(hostLines(names)); got != want {
			t.Fatalf("got\n%swant\n%s", got, want)
		}
	}
	if got := hostLines(nil); len(got) != 0 {
		t.Errorf("no names became %q", got)
	}
}

// A node runs the API proxy only if it has a kubelet and the API endpoint uses the cluster's internal name.
func TestProxied(t *testing.T) {
	kubelet := []plan.Unit{{Name: "containerd.service"}, {Name: "kubelet.service"}}
	for name, test := range map[string]struct {
		endpoint, mode, address string
		units                   []plan.Unit
		want                    string // listen address; "" for no proxy
	}{
		"by default":                        {units: kubelet, address: "10.0.0.7", want: "127.0.0.1:6443"},
		"by IPv6 alone":                     {units: kubelet, want: "127.0.0.1:6443"},
		"the name with a port":              {units: kubelet, address: "10.0.0.7", endpoint: "https://api.internal.prod:8443", want: "127.0.0.1:8443"},
		"the name alone":                    {units: kubelet, address: "10.0.0.7", endpoint: "https://api.internal.prod", want: "127.0.0.1:443"},
		"a laboratory, at its own loopback": {units: kubelet, address: "127.3.0.7", want: "127.3.0.7:6443"},
		"a load balancer":                   {units: kubelet, address: "10.0.0.7", endpoint: "https://lb.example:6443"},
		"another cluster's":                 {units: kubelet, address: "10.0.0.7", endpoint: "https://api.internal.other:6443"},
		"no kubelet":                        {units: kubelet[:1], address: "10.0.0.7"},
		"off":                               {units: kubelet, address: "10.0.0.7", mode: "off"},
		"no URL":                            {units: kubelet, address: "10.0.0.7", endpoint: "https://[::1"},
	} {
		t.Run(name, func(t *testing.T) {
			n := &node.Node{Inputs: new(node.Inputs), Want: &plan.Plan{Units: test.units}}
			n.Config = *config.Default()
			n.Config.Cluster, n.Config.Kubernetes.APIEndpoint = "prod", test.endpoint
			if test.mode != "" {
				n.Config.APIProxy.Mode = test.mode
			}
			if test.address != "" {
				n.Facts.Instance = facts.Instance{PrivateIPv4: netip.MustParseAddr(test.address)}
			}
			at, ok := n.Proxied()
			got := ""
			if ok {
				got = at.String()
			}
			if got != test.want {
				t.Errorf("listens at %q, want %q", got, test.want)
			}
		})
	}
}

// A component is starting until its first successful check. After that, two consecutive failures make it unhealthy until the next success.
func TestNextHealth(t *testing.T) {
	no := errors.New("no answer")
	health, m := peer.Starting, failureCounts{}
	for i, step := range []struct {
		err  error
		want peer.Health
	}{
		{no, peer.Starting}, {no, peer.Starting}, {nil, peer.Healthy}, {nil, peer.Healthy},
		{no, peer.Healthy}, {no, peer.Unhealthy}, {no, peer.Unhealthy}, {nil, peer.Healthy},
		{no, peer.Healthy}, {nil, peer.Healthy}, {no, peer.Healthy}, {no, peer.Unhealthy},
	} {
		m.next("another", peer.Healthy, nil)
		if health = m.next("api", health, step.err); health != step.want {
			t.Fatalf("step %d, error %v: %s, want %s", i, step.err, health, step.want)
		}
	}
}

// An isolated node sees the masters die one by one. It then keeps all of them as a last resort.
func TestLastResort(t *testing.T) {
	seen := func(name string, state peer.State, api peer.Health) peer.Status {
		return peer.Status{State: state, Peer: peer.Peer{Instance: name, API: api, APIPort: 6443,
			Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")}}}
	}
	names := func(all []peer.Status) (names []string) {
		for _, b := range backends(peer.LastResort(all)) {
			names = append(names, b.Instance)
		}
		return names
	}
	minion := seen("minion", peer.Dead, "")
	one := []peer.Status{seen("a", peer.Dead, peer.Healthy), seen("b", peer.Alive, peer.Unhealthy), minion}
	if got := names(one); !slices.Equal(got, []string{"b"}) {
		t.Errorf("%v, while b lives", got)
	}
	none := []peer.Status{seen("a", peer.Dead, peer.Healthy), seen("b", peer.Dead, peer.Unhealthy),
		seen("c", peer.Left, peer.Healthy), minion}
	if got := names(none); !slices.Equal(got, []string{"a", "b"}) {
		t.Errorf("%v, while nobody lives", got)
	}
	if none[0].State != peer.Dead {
		t.Error("what is shown says that they live")
	}
}

func TestBackends(t *testing.T) {
	seen := func(name string, state peer.State, api peer.Health, port int) peer.Status {
		return peer.Status{State: state, Peer: peer.Peer{Instance: name, API: api, APIPort: port,
			Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")}}}
	}
	got := backends([]peer.Status{
		seen("healthy", peer.Alive, peer.Healthy, 6443), seen("suspect", peer.Suspect, peer.Healthy, 6443),
		seen("unhealthy", peer.Alive, peer.Unhealthy, 6443), seen("leaving", peer.Alive, peer.Leaving, 8443),
		seen("dead", peer.Dead, peer.Healthy, 6443), seen("left", peer.Left, peer.Healthy, 6443),
		seen("minion", peer.Alive, "", 0), seen("portless", peer.Alive, peer.Healthy, 0),
	})
	at := netip.MustParseAddrPort("10.0.0.1:6443")
	want := []apiproxy.Backend{
		{Instance: "healthy", Address: at, Health: peer.Healthy}, {Instance: "suspect", Address: at, Health: peer.Healthy},
		{Instance: "unhealthy", Address: at, Health: peer.Unhealthy}, // kept, because the proxy runs its own checks
		{Instance: "leaving", Address: netip.MustParseAddrPort("10.0.0.1:8443"), Health: peer.Leaving},
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateComparable(netip.AddrPort{})); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestKnownPeersAreInOrder(t *testing.T) {
	known := func(instance, role string, api peer.Health) peer.Status {
		return peer.Status{Peer: peer.Peer{Instance: instance, Role: role, API: api}}
	}
	all := []peer.Status{
		known("i-5", "minion", ""), known("i-2", "loadbalancer", ""), known("i-9", "master", peer.Unhealthy),
		known("i-1", "minion", ""), known("i-3", "master", peer.Healthy),
	}
	slices.SortFunc(all, comparePeers)
	var got []string
	for _, p := range all {
		got = append(got, p.Instance)
	}
	if want := []string{"i-3", "i-9", "i-2", "i-1", "i-5"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestHostOf(t *testing.T) {
	for in, want := range map[string]string{
		"10.0.0.1": "10.0.0.1", "10.0.0.1:7946": "10.0.0.1", "[fd00::1]:7946": "fd00::1", "fd00::1": "fd00::1", "[fd00::1]": "fd00::1",
		"master.example": "master.example", "master.example:1": "master.example",
	} {
		if got := hostOf(in); got != want {
			t.Errorf("%s became %q, want %q", in, got, want)
		}
	}
}

func newSignals() Signals {
	return Signals{Claim: latest.New[peer.Claim](), Revision: latest.New[uint32](), Entitlements: latest.New[map[string]grant.Entitlement](),
		Evidence: latest.New[grant.Evidence](), Memory: new(etcd.Memory)}
}
