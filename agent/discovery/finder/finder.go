// Package finder discovers the cluster's other nodes and advertises this node to them. It keeps host names, the Route 53 zone and the
// API proxy in sync with membership.
package finder

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"rekindle/agent/apiproxy"
	"rekindle/agent/discovery"
	"rekindle/agent/discovery/gossip"
	"rekindle/agent/discovery/route53"
	"rekindle/agent/etcd"
	"rekindle/agent/host"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/sleep"
)

// The files in which a node records its peers.
const (
	PeersPath   = "/run/rekindle/peers.json"
	HostsPath   = "/run/rekindle/hosts"                   // the cluster's names as hosts(5), for CoreDNS' hosts plugin
	gossipState = "/var/lib/rekindle/gossip/peers.json"   // the last peers, for the next start
	keysState   = "/var/lib/rekindle/gossip/keyring.json" // the last keys, for the next start
)

// How often membership is reapplied when nothing changes, and how often a node checks its own components. Other nodes rely on the health
// that a master reports.
const (
	followEvery = 10 * time.Second
	followPause = 200 * time.Millisecond
	healthEvery = 2 * time.Second
	healthSoon  = 500 * time.Millisecond // while a component is still starting
)

// finder finds the other nodes, and updates what depends on them.
type finder struct {
	*node.Base
	n           *node.Node
	proxy       *apiproxy.Proxy     // nil: this node has none
	listen      netip.AddrPort      // of the proxy
	zone        *route53.Reconciler // nil: this node maintains no zone
	moved       chan struct{}       // something changed
	selfChecked chan struct{}       // closed after the first check of this node's components, or at once if it has none
	own         discovery.Peer      // this node's identity and components at boot
	want        *plan.Plan          // the plan at boot; the set of components never changes
	misses      misses              // used only by watchSelf
	ec2         ec2Backoff

	mu      sync.Mutex
	self    discovery.Peer         // own, with the current health
	gossip  *gossip.Gossip         // nil while gossip is not running
	off     string                 // why gossip is not running
	seeded  []discovery.PeerStatus // masters found without gossip
	since   time.Time              // when the names last changed
	summary string                 // the mode, counts and names at that time
}

// Start starts discovering other nodes, advertising this node, and maintaining the cluster's names.
func Start(b *node.Base, n *node.Node) {
	own := self(n, b.Version)
	if len(own.Addresses) == 0 {
		return // plan.Make has refused the node's address family
	}
	f := &finder{Base: b, n: n, moved: make(chan struct{}, 1), selfChecked: make(chan struct{}), own: own, want: n.Want, misses: misses{}, self: own,
		since: time.Now()}
	b.Memory.SetLivenessCheck(f.isAlive)
	if f.own.API != "" {
		f.startRoute53()
		b.Spawn(f.withdraw)
	} else if at, ok := n.Proxied(); ok {
		f.listen = at
		f.proxy = apiproxy.New(apiproxy.Options{Name: discovery.APIName(n.Config.Cluster), Roots: f.apiRoots,
			Identity: f.apiIdentity, Registerer: b.Metrics.Registry(), Logger: b.Logger})
		b.Spawn(f.serveProxy)
	}
	if f.gossips() {
		b.Spawn(f.runGossip)
	}
	b.Spawn(f.advertisePods)
	if f.own.API != "" || f.own.Etcd != "" {
		b.Spawn(f.watchSelf)
	} else {
		close(f.selfChecked)
	}
	b.Spawn(f.seek)
	b.Spawn(f.follow)
}

// self returns the Peer that this node advertises.
func self(n *node.Node, version string) discovery.Peer {
	i := n.Facts.Instance
	p := discovery.Peer{Instance: i.ID, Node: n.Want.Node, Role: n.Want.Role, Zone: i.Zone, Addresses: n.Addresses(), Version: version}
	if server, ok := node.OwnServer(n.Want); ok {
		p.API, p.APIPort = discovery.Starting, node.Port(server)
	}
	if len(n.Want.Etcd) > 0 {
		p.Etcd = discovery.Starting
	}
	return p
}

// gossips reports whether this node takes part in gossip.
func (f *finder) gossips() bool {
	return f.n.Gossips() || f.n.Config.Discovery.Mode != "route53" && (f.own.API != "" || f.own.Etcd != "")
}

// serveProxy runs the API proxy until ctx ends. It retries if the port is in use.
func (f *finder) serveProxy(ctx context.Context) {
	for {
		listeners, err := apiproxy.Listeners(ctx, "api", f.listen)
		if err == nil {
			f.Recorder.APIProxyOff(nil)
			err = f.proxy.Run(ctx, listeners...)
		}
		if ctx.Err() != nil {
			return
		}
		f.Recorder.APIProxyOff(err)
		f.Logger.Error("the API servers cannot be reached through this node's proxy", "listen", f.listen, "error", err)
		if sleep.For(ctx, node.RetryPause) != nil {
			return
		}
	}
}

// apiRoots returns the CAs of the API servers, or nil if they are not available yet.
func (f *finder) apiRoots() *x509.CertPool {
	trusted, err := f.Host.Read(node.AuthorityFiles["kubernetes"])
	roots := x509.NewCertPool()
	if err != nil || !roots.AppendCertsFromPEM(trusted) {
		return nil
	}
	return roots
}

// apiIdentity returns this node's client certificate for the API servers, or nil if it has none yet.
func (f *finder) apiIdentity() *tls.Certificate {
	identity, err := kube.Identity(kube.Options{Root: f.Host.Root(), Kubeconfig: kube.NodeConfig})
	if err != nil {
		return nil
	}
	return identity
}

// changed wakes up follow.
func (f *finder) changed() {
	select {
	case f.moved <- struct{}{}:
	default: // a wakeup is already pending
	}
}

// watchSelf checks the health of this node's components and advertises changes.
func (f *finder) watchSelf(ctx context.Context) {
	now := f.checkSelf(ctx)
	close(f.selfChecked)
	for {
		wait := healthEvery
		if now.API == discovery.Starting || now.Etcd == discovery.Starting {
			wait = healthSoon
		}
		if sleep.For(ctx, wait) != nil {
			return
		}
		now = f.checkSelf(ctx)
	}
}

// checkSelf checks the components once and returns the Peer that this node now advertises.
func (f *finder) checkSelf(ctx context.Context) discovery.Peer {
	f.mu.Lock()
	was := f.self
	f.mu.Unlock()
	now := was
	if was.API != "" {
		now.API = f.misses.next("api", was.API, f.APIHealthy(ctx, f.want))
		if now.API == discovery.Healthy && f.Ending.Load() {
			now.API = discovery.Leaving
		}
	}
	if len(f.want.Etcd) > 0 {
		var err error
		for _, member := range f.want.Etcd {
			if err = etcd.Healthy(ctx, member); err != nil {
				break
			}
		}
		now.Etcd = f.misses.next("etcd", was.Etcd, err)
	}
	if now.API == was.API && now.Etcd == was.Etcd || ctx.Err() != nil {
		return was
	}
	f.Logger.Info("own health", "api", now.API, "etcd", now.Etcd)
	f.advertise(func(p *discovery.Peer) { p.API, p.Etcd = now.API, now.Etcd })
	return now
}

// advertise updates the Peer that this node advertises.
func (f *finder) advertise(change func(*discovery.Peer)) {
	f.mu.Lock()
	change(&f.self)
	var err error
	if f.gossip != nil {
		err = f.gossip.Update(f.self)
	}
	f.mu.Unlock()
	if err != nil {
		f.Logger.Warn("cannot advertise this node's new state to its peers", "error", err)
	}
	f.changed()
}

// advertisePods advertises this node's pod networks until ctx ends.
func (f *finder) advertisePods(ctx context.Context) {
	for {
		own, changed, _ := f.Claim.Get()
		f.advertise(func(p *discovery.Peer) { p.Pods, p.PodsSince, p.Routed = own.Pods, own.Since, own.Routed })
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// misses counts consecutive failed health checks by component.
type misses map[string]int

// next returns a component's health after a check. A component stays Starting until it is first healthy. A single failure is tolerated,
// because peers remove an unhealthy master from the cluster's names.
func (m misses) next(component string, was discovery.Health, err error) discovery.Health {
	if err == nil {
		m[component] = 0
		return discovery.Healthy
	}
	m[component]++
	if was == discovery.Starting || m[component] < 2 {
		return was
	}
	return discovery.Unhealthy
}

// follow keeps the names, the proxy's backends, the zone and the status in sync with membership.
func (f *finder) follow(ctx context.Context) {
	for {
		all, mode := f.knownPeers()
		f.apply(ctx, all, mode)
		select {
		case <-ctx.Done():
			return
		case <-f.moved:
			if sleep.For(ctx, followPause) != nil { // coalesce bursts of changes
				return
			}
		case <-time.After(followEvery):
		}
	}
}

// apply updates everything that depends on membership.
func (f *finder) apply(ctx context.Context, all []discovery.PeerStatus, mode string) {
	f.Others.Set(all, nil)
	cluster := f.n.Config.Cluster
	usable := discovery.LastResort(all)
	names := discovery.Names(cluster, usable)
	if lines := hostLines(names); len(lines) > 0 { // otherwise keep the last known names
		if _, err := f.Host.Write(ctx, host.File{Path: HostsPath, Mode: 0o644, Content: lines}); err != nil && ctx.Err() == nil {
			f.Logger.Warn("cannot write the cluster's names", "path", HostsPath, "error", err)
		}
	}
	if f.proxy != nil {
		f.proxy.SetBackends(backends(usable))
		names[discovery.APIName(cluster)] = []netip.Addr{f.listen.Addr()}
	}
	if _, err := f.Host.Block(ctx, "/etc/hosts", "names", hostLines(names)); err != nil && ctx.Err() == nil {
		f.Logger.Warn("cannot write the cluster's names", "path", "/etc/hosts", "error", err)
	}
	if f.zone != nil && mode == "gossip" {
		if err := f.zone.Update(route53.ViewOf(cluster, f.own.Instance, all)); err != nil {
			f.Logger.Warn("route53", "error", err)
		}
	}
	f.recordPeers(all, names, mode)
}

// hostOf returns the host part of "host", "host:port", "[host]" or "[host]:port".
func hostOf(text string) string {
	if h, _, err := net.SplitHostPort(text); err == nil {
		return h
	}
	return strings.Trim(text, "[]")
}

// isAlive reports whether gossip considers an instance alive.
func (f *finder) isAlive(instance string) bool {
	f.mu.Lock()
	g := f.gossip
	f.mu.Unlock()
	return g != nil && slices.ContainsFunc(g.Peers(), func(p discovery.PeerStatus) bool { return p.Instance == instance && p.State == discovery.Alive })
}
