// Package finder discovers the cluster's other nodes and advertises this node to them. It keeps host names, the Route 53 zone and the
// API proxy in sync with membership.
package finder

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"rekindle/agent/discovery/apiproxy"
	"rekindle/agent/discovery/gossip"
	"rekindle/agent/discovery/grant"
	"rekindle/agent/discovery/route53"
	"rekindle/agent/etcd"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
	"rekindle/internal/latest"
)

// The files in which a node records its peers.
const (
	PeersPath        = "/run/rekindle/peers.json"
	HostsPath        = "/run/rekindle/hosts"                   // the cluster's names as hosts(5), for CoreDNS' hosts plugin
	savedPeersPath   = "/var/lib/rekindle/gossip/peers.json"   // the last peers, for the next start
	keyringCachePath = "/var/lib/rekindle/gossip/keyring.json" // the last keys, for the next start
)

// Signals connect discovery to the agent's other services.
type Signals struct {
	Want         func() *plan.Plan                           // the plan by which this node's components are checked; the set of components never changes
	Claim        *latest.Value[peer.Claim]                   // the pod networks to advertise
	Revision     *latest.Value[uint32]                       // the revision of the roll-out record to advertise
	Entitlements *latest.Value[map[string]grant.Entitlement] // what this master may sign, by instance
	Evidence     *latest.Value[grant.Evidence]               // Run sets it before Others
	Memory       *etcd.Memory                                // Run tells it which agents are alive
}

// finder finds the other nodes, and updates what depends on them.
type finder struct {
	*node.Base
	Signals
	cloud       node.Cloud
	settings    Settings
	proxy       *apiproxy.Proxy     // nil: this node has none
	listen      netip.AddrPort      // of the proxy
	zone        *route53.Reconciler // nil: this node maintains no zone
	wake        chan struct{}       // wakes up publishLoop
	selfChecked chan struct{}       // closed after the first check of this node's components, or at once if it has none
	own         peer.Peer           // this node's identity and components at boot
	failures    failureCounts       // used only by watchSelf
	ec2         ec2Backoff
	book        *grant.Book
	started     time.Time // of the agent

	mu          sync.Mutex
	self        peer.Peer      // own, with the current health
	gossip      *gossip.Gossip // nil while gossip is not running
	gossipError string         // why gossip is not running
	fallback    []peer.Status  // masters found without gossip
	listed      grant.Listed   // as last read from the store
	since       time.Time      // when the names last changed
	summary     string         // the mode, counts and names at that time

	sweepFrom string // the next silent holder to ask EC2 about; only cleanUpSeeds uses it
}

// Warnings are the reasons for which Run warns.
var Warnings = []reasons.Reason{
	reasons.GossipOff, reasons.APIProxyOff, reasons.NoMasterKnown, reasons.APIUnreachable,
	reasons.Route53Denied, reasons.Route53ZoneUnusable, reasons.Route53NameForeign,
}

// Run discovers other nodes, advertises this node, and maintains the cluster's names, until ctx ends. It tells its peers that the node
// leaves only if the machine shuts down.
func Run(ctx context.Context, b *node.Base, cloud node.Cloud, s Settings, signals Signals) {
	own := s.Self
	own.Version = b.Version
	if len(own.Addresses) == 0 {
		return // plan.Make has refused the node's address family
	}

	f := &finder{Base: b, Signals: signals, cloud: cloud, settings: s, own: own, self: own, failures: failureCounts{},
		wake: make(chan struct{}, 1), selfChecked: make(chan struct{}), since: time.Now(), started: b.Recorder.Snapshot().Agent.Started}
	f.book = grant.NewBook(s.Cluster, f.trusted, f.changed)
	f.loadEvidence()
	f.Memory.SetLivenessCheck(f.isAlive)
	if own.API != "" {
		f.openZone(ctx)
	} else if s.API.Proxy.IsValid() {
		f.listen = s.API.Proxy
		f.proxy = apiproxy.New(apiproxy.Options{Name: s.API.Name, Roots: f.apiRoots,
			Identity: f.apiIdentity, Registerer: b.Metrics.Registry(), Logger: b.Logger})
		defer f.proxy.Unregister()
	}
	f.runLoops(ctx)
}

// runLoops runs the loops that this node needs, and waits for them.
func (f *finder) runLoops(ctx context.Context) {
	var loops sync.WaitGroup
	defer loops.Wait()
	runIf := func(needed bool, loop func(context.Context)) {
		if needed {
			loops.Go(func() { loop(ctx) })
		}
	}

	server := f.own.API != "" || f.own.Etcd != ""
	if !server {
		close(f.selfChecked)
	}
	runIf(server, f.watchSelf)
	runIf(f.zone != nil, f.maintainZone)
	runIf(f.own.API != "", f.cleanUpSeeds)
	runIf(f.proxy != nil, f.serveProxy)
	runIf(f.settings.Gossips, f.runGossip)
	runIf(f.settings.Gossips, f.inquireLoop)
	runIf(f.settings.Gossips && f.signs(), f.signLoop)

	loops.Go(func() { f.advertisePods(ctx) })
	loops.Go(func() { f.fallbackLoop(ctx) })
	f.publishLoop(ctx)
}

// changed wakes up publishLoop.
func (f *finder) changed() {
	select {
	case f.wake <- struct{}{}:
	default: // a wakeup is already pending
	}
}

// currentGossip returns the running gossip, or nil.
func (f *finder) currentGossip() *gossip.Gossip {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.gossip
}

// isAlive reports whether gossip considers an instance alive.
func (f *finder) isAlive(instance string) (alive, known bool) {
	g := f.currentGossip()
	if g == nil {
		return false, false
	}
	return slices.ContainsFunc(g.Peers(), func(p peer.Status) bool { return p.Instance == instance && p.State == peer.Alive }), true
}
