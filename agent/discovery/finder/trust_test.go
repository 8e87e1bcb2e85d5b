package finder

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/discovery"
	"rekindle/agent/discovery/apiproxy"
	"rekindle/agent/discovery/gossip"
	"rekindle/agent/discovery/gossip/gossiptest"
	"rekindle/agent/discovery/grant"
	"rekindle/agent/network/overlay"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/store"
)

// cluster runs finders and bare gossip members on a simulated network. Node n is i-n at 10.0.0.n, and its pods are in 10.244.n.0/24.
type cluster struct {
	*testing.T
	network      *gossiptest.Network
	keys         gossip.Keyring
	authority    *pki.Authority
	records      store.Store
	entitlements map[string]grant.Entitlement
	stops        map[int]func()
}

func inCluster(t *testing.T, story func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, network: &gossiptest.Network{Latency: time.Millisecond}, keys: gossip.NewKeyring(time.Now()),
			records: store.NewDir(t.TempDir()), entitlements: map[string]grant.Entitlement{}, stops: map[int]func(){}}
		var err error
		c.authority, err = pki.New(pki.Kubernetes, "ECDSA-P256", time.Hour, time.Now())
		c.check(err)

		defer func() {
			for _, stop := range c.stops {
				stop()
			}
			time.Sleep(time.Minute) // fake time: let memberlist's goroutines exit
		}()
		story(c)
	})
}

func (c *cluster) check(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func podsOf(n int) []netip.Prefix {
	return []netip.Prefix{netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/24", n))}
}

// honest returns what node n says about itself. Nodes 1 to 3 are masters.
func honest(n int) peer.Peer {
	p := peer.Peer{Instance: fmt.Sprint("i-", n), Role: "minion", Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 0, 0, byte(n)})},
		Pods: podsOf(n), PodsSince: time.Now()}
	if n <= 3 {
		p.Role, p.API, p.APIPort = "master", peer.Healthy, 6443
	}
	return p
}

// join starts gossip for node n, and the loops beside it. The node gets a Node, and a seed if it is a master.
func (c *cluster) join(n int, says peer.Peer, ledger gossip.Ledger, loops func(*gossip.Gossip) []func(context.Context)) {
	c.entitlements[says.Instance] = grant.Entitlement{Registered: time.Now(), Addresses: honest(n).Addresses, Pods: podsOf(n)}
	if n <= 3 {
		c.check(discovery.Announce(c.Context(), c.records, discovery.Seed{Instance: says.Instance, Addresses: says.Addresses}))
	}

	at := netip.AddrPortFrom(says.Addresses[0], gossip.DefaultPort)
	g, err := gossip.Start(gossip.Options{Cluster: "prod", Self: says, Bind: at.Addr(), Keys: c.keys, Ledger: ledger,
		Transport: c.network.Transport(at), Seeds: func(context.Context) (seeds []gossip.Seed) {
			for _, seed := range []int{1, 2, 5} {
				seeds = append(seeds, gossip.Seed{At: netip.AddrPortFrom(honest(seed).Addresses[0], at.Port()), Through: "static"})
			}
			return seeds
		}})
	c.check(err)

	ctx, cancel := context.WithCancel(c.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = g.Run(ctx) })
	for _, loop := range loops(g) {
		running.Go(func() { loop(ctx) })
	}
	c.stops[n] = func() { cancel(); running.Wait() }
}

// member starts a gossip member without a ledger, as a liar may.
func (c *cluster) member(n int, says peer.Peer) {
	c.join(n, says, nil, func(*gossip.Gossip) []func(context.Context) { return nil })
}

// agent starts the finder of node n, with its files under root.
func (c *cluster) agent(n int, root string) *finder {
	self := honest(n)
	f := &finder{Signals: newSignals(), Base: node.New(root, "", nil, slog.New(slog.DiscardHandler), false), own: self, self: self, wake: make(chan struct{}, 1),
		cloud: node.Cloud{Records: c.records}}
	f.settings = SettingsOf(&node.Node{Inputs: &node.Inputs{Config: *config.Default()}, Want: &plan.Plan{Units: []plan.Unit{{Name: "kubelet.service"}}}})
	f.settings.Etcd = []string{"main"}
	f.settings.Cluster, f.settings.PodCIDRs = "prod", []string{"10.244.0.0/16"}
	f.Recorder = status.NewRecorder(filepath.Join(root, "status.json"), "", f.Logger)
	c.Cleanup(func() { _ = f.Recorder.Close() })

	files := plan.Authority{Name: pki.Kubernetes, Path: node.AuthorityFiles[pki.Kubernetes], Key: "/etc/kubernetes/pki/ca.key"}
	c.check(node.WriteDurably(c.Context(), f.Host, files.Path, c.authority.CertificatePEM(), 0o644))
	if self.API != "" {
		key, err := c.authority.KeyPEM()
		c.check(err)
		c.check(node.WriteDurably(c.Context(), f.Host, files.Key, key, 0o600))
		f.settings.Authority = files
	}

	f.book = grant.NewBook("prod", f.trusted, f.changed)
	f.loadEvidence()
	c.join(n, self, f.book, func(g *gossip.Gossip) []func(context.Context) {
		f.gossip = g
		_, err := f.refreshSeeds(c.Context())
		c.check(err)
		loops := []func(context.Context){f.publishLoop, f.inquireLoop, func(ctx context.Context) { f.followGossip(ctx, g) }}
		if f.signs() {
			loops = append(loops, f.signLoop)
		}
		return loops
	})
	return f
}

// lead makes a master see all Nodes so far, and gives gossip a few seconds.
func (c *cluster) lead(master *finder) {
	master.Entitlements.Set(maps.Clone(c.entitlements), nil)
	time.Sleep(5 * time.Second)
}

// wants checks a node's masters and, by the last byte of their addresses, its routes.
func (c *cluster) wants(f *finder, masters, routes string) {
	c.Helper()
	peers, _, _ := f.Others.Get()
	if got := fmt.Sprint(peer.Names("prod", peers)[peer.APIName("prod")]); got != masters {
		c.Errorf("%s has the masters %s, want %s", f.own.Instance, got, masters)
	}

	others := granted(f)
	if others == nil {
		others = overlay.Learn(nil, f.own.Instance, peers, time.Now())
	}
	var all []string
	for to, route := range overlay.Want(overlay.Node{Addresses: f.own.Addresses, Pods: f.own.Pods}, others).Routes {
		all = append(all, fmt.Sprint(to, ">", route.Via.As4()[3]))
	}
	if got := strings.Join(slices.Sorted(slices.Values(all)), " "); got != routes {
		c.Errorf("%s has the routes %q, want %q", f.own.Instance, got, routes)
	}
}

// liar is minion 9, which says that it is a master and owns minion 4's pods, a master's address and the metadata service.
func liar() peer.Peer {
	p := honest(9)
	p.API, p.APIPort, p.PodsSince = peer.Healthy, 6443, time.Now().AddDate(50, 0, 0)
	p.Pods = slices.Concat(p.Pods, podsOf(4), networks([]string{"10.0.0.1/32", "169.0.0.0/8"}))
	return p
}

func TestLyingMinionGainsNothing(t *testing.T) {
	inCluster(t, func(c *cluster) {
		master, _, minion := c.agent(1, c.TempDir()), c.agent(4, c.TempDir()), c.agent(5, c.TempDir())
		c.member(9, liar())
		c.lead(master)

		c.wants(minion, "[10.0.0.1]", "10.244.1.0/24>1 10.244.4.0/24>4 10.244.9.0/24>9")
		c.wants(master, "[10.0.0.1]", "10.244.4.0/24>4 10.244.5.0/24>5 10.244.9.0/24>9")
		if got := minion.Recorder.Snapshot().Discovery.Unconfirmed; !slices.Equal(got, []string{"i-9"}) {
			c.Errorf("the status unconfirmed %v, want i-9", got)
		}
	})
}

// Routes outlast all masters, and a restart of the agent meanwhile.
func TestPodNetworkWithoutMasters(t *testing.T) {
	inCluster(t, func(c *cluster) {
		root := c.TempDir()
		master, _, _ := c.agent(1, c.TempDir()), c.agent(4, root), c.agent(5, c.TempDir())
		c.lead(master)
		c.stops[1]()
		c.member(9, liar())
		time.Sleep(time.Minute)

		c.stops[4]()
		c.stops[5]()
		alone := c.agent(4, root)
		time.Sleep(time.Minute)
		c.wants(alone, "[]", "10.244.1.0/24>1 10.244.5.0/24>5")

		newcomer := c.agent(5, c.TempDir()) // it has lost its disk, and learns from its peer
		time.Sleep(time.Minute)
		c.wants(newcomer, "[]", "10.244.1.0/24>1 10.244.4.0/24>4")
	})
}

// Most members pass no grants on, so a node fetches those that it misses.
func TestMissedGrantsAreFetched(t *testing.T) {
	inCluster(t, func(c *cluster) {
		master, minion := c.agent(1, c.TempDir()), c.agent(4, c.TempDir())
		for n := 10; n < 70; n++ {
			c.member(n, honest(n))
		}
		c.lead(master)
		time.Sleep(time.Minute)

		for n := 70; n < 75; n++ {
			c.member(n, honest(n))
			c.lead(master)
			time.Sleep(5 * time.Second)
			if granted := granted(minion); len(granted) != len(c.entitlements) {
				c.Fatalf("10 s after i-%d came, the minion knows %d networks of %d", n, len(granted), len(c.entitlements))
			}
		}
	})
}

// Gossip says that only a terminated master lives. The proxy gets the others as soon as it finds that out.
func TestProxyGetsSilentMasters(t *testing.T) {
	servers := map[string]grant.Grant{}
	for n := 1; n <= 2; n++ {
		servers[honest(n).Instance] = grant.Grant{Kind: grant.Server, Instance: honest(n).Instance, Addresses: honest(n).Addresses, APIPort: 6443}
	}
	heard := backends([]peer.Status{{Peer: honest(1), State: peer.Alive}})

	for state, want := range map[apiproxy.State]int{apiproxy.Unknown: 1, apiproxy.Up: 1, apiproxy.Unready: 2, apiproxy.Down: 2} {
		checked := apiproxy.Status{Backends: []apiproxy.BackendStatus{{Backend: heard[0], State: state}}}
		if got := withSilentMasters(heard, checked, servers); len(got) != want {
			t.Errorf("the master that gossip hears is %s: backends %v, want %d", state, got, want)
		}
	}
}

// granted returns what the overlay makes of a finder's evidence.
func granted(f *finder) []overlay.Node {
	evidence, _, _ := f.Evidence.Get()
	return overlay.Granted(evidence)
}
