// Package gossip provides decentralised cluster membership: within seconds, every node learns which nodes are alive and what they
// advertise. It wraps hashicorp/memberlist and adds a transport that refuses and counts foreign traffic (transport.go), metadata (meta.go),
// key rotation (keyring.go), partition healing (heal.go), signed statements (ledger.go) and a peer list that survives restarts (saved.go).
//
// To advertise another field, add a tag in meta.go and the field in peer.Peer.
package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"rekindle/agent/node/peer"
)

// Options configures gossip on a node.
type Options struct {
	Cluster string // cluster name; nodes of other clusters are refused
	Self    peer.Peer
	Bind    netip.Addr // where to listen: the first address of Self
	Port    int        // UDP and TCP port, the same on all nodes; 0: DefaultPort
	Keys    Keyring
	// State is the file in which peers are saved for the next start. If it is empty, they are not saved.
	State string
	// Seeds returns addresses to join. It is called at startup, frequently while this node is alone, and otherwise every few minutes.
	// If it is nil, peers come only from State and Join.
	Seeds    func(context.Context) []Seed
	Ledger   Ledger                // nil: this node neither keeps statements nor passes them on
	Logger   *slog.Logger          // nil: none
	Registry prometheus.Registerer // nil: none
	// Transport replaces the sockets, for tests and benchmarks.
	Transport memberlist.NodeAwareTransport
}

// Seed is an address where a node of the cluster may be.
type Seed struct {
	At      netip.AddrPort // gossip address
	Through string         // how it was found: "disk", "seeds", "tags" or "static"
}

// Gossip is this node's membership in the cluster. It is safe for concurrent use.
type Gossip struct {
	cluster string
	state   string
	seeds   func(context.Context) []Seed
	ledger  Ledger
	log     *slog.Logger
	at      netip.AddrPort

	list          *memberlist.Memberlist
	broadcasts    *memberlist.TransmitLimitedQueue // of the ledger's news
	guard         *guard
	authenticator *authenticator
	members       *members
	counts        *counts
	metrics       prometheus.Registerer // where counts is registered; may be nil

	announce chan struct{} // this node's metadata changed
	claim    chan struct{} // peers know this instance at another address

	mu      sync.Mutex // guards the fields below; never held while calling memberlist
	self    meta
	encoded []byte                       // self
	disk    map[netip.AddrPort]savedPeer // peers saved by the last process that have not answered yet

	announceMu sync.Mutex // serialises this node's announcements
	left       bool

	life    sync.RWMutex // read-locked around calls into memberlist, write-locked by Close
	closed  bool
	joining sync.WaitGroup
}

// Start starts listening. The caller must call Run or Close on the result. Start fails without a key.
func Start(o Options) (*Gossip, error) {
	if err := o.complete(); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	g := &Gossip{
		cluster: o.Cluster, state: o.State, seeds: o.Seeds, ledger: o.Ledger, log: o.Logger,
		at:       netip.AddrPortFrom(o.Bind, uint16(o.Port)),
		announce: make(chan struct{}, 1), claim: make(chan struct{}, 1),
		self: meta{peer: o.Self, run: rand.Uint32(), ledger: o.Ledger != nil},
	}
	var err error
	if g.encoded, err = g.self.encode(g.cluster); err != nil {
		return nil, fmt.Errorf("gossip: self: %w", err)
	}
	if g.authenticator, err = newAuthenticator(o.Cluster, o.Keys); err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	g.disk = g.load()
	g.counts = newCounts(g)
	g.members = newMembers(g.cluster, o.Self.Instance, g.counts.refuse, func() { signal(g.claim) })
	c := config(o, g.authenticator, g.members)
	c.Delegate = delegate{g}
	g.broadcasts = &memberlist.TransmitLimitedQueue{NumNodes: g.NumLive, RetransmitMult: c.RetransmitMult}
	inner, dial := o.Transport, dialWith(o.Transport)
	if inner == nil {
		sockets, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
			BindAddrs: []string{c.BindAddr}, BindPort: c.BindPort, Logger: c.Logger,
		})
		if err != nil {
			return nil, fmt.Errorf("gossip: listen on %s port %d: %w", c.BindAddr, c.BindPort, err)
		}
		inner, dial = sockets, dialTCP
	}
	g.guard = newGuard(inner, dial, g.authenticator, g.counts.refuse)
	c.Transport = g.guard
	if g.list, err = memberlist.Create(c); err != nil {
		return nil, errors.Join(fmt.Errorf("gossip: %w", err), g.guard.Shutdown())
	}
	if o.Registry != nil {
		if err := o.Registry.Register(g.counts); err != nil {
			return nil, errors.Join(fmt.Errorf("gossip: metrics: %w", err), g.Close())
		}
		g.metrics = o.Registry
	}
	return g, nil
}

// complete sets defaults and validates the options.
func (o *Options) complete() error {
	o.Port = cmp.Or(o.Port, DefaultPort)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	switch {
	case o.Cluster == "" || len(o.Cluster) > memberlist.LabelMaxSize:
		return fmt.Errorf("cluster %q: must have 1 to %d bytes", o.Cluster, memberlist.LabelMaxSize)
	case o.Port < 0 || o.Port > 65535:
		return fmt.Errorf("port %d: must be 0 to 65535", o.Port)
	}
	if err := checkAddress(o.Bind); err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	if slices.Index(o.Self.Addresses, o.Bind) != 0 {
		return fmt.Errorf("listen: %s is not the node's first address", o.Bind)
	}
	return o.Keys.check()
}

// Run joins the seeds and the saved peers, searches for missing peers, and broadcasts updates until ctx ends. It then closes without
// leaving, so peers declare this node dead unless it returns within seconds, as it does when the agent restarts.
func (g *Gossip) Run(ctx context.Context) error {
	var running sync.WaitGroup
	for _, part := range []func(context.Context){g.reconnectLoop, g.pushPullLoop, g.announceLoop, g.verifyLoop} {
		running.Go(func() { part(ctx) })
	}
	running.Wait()
	return g.Close()
}

// Close stops gossip and releases its resources. It may be called more than once.
func (g *Gossip) Close() error {
	err := g.guard.Shutdown() // first, to unblock Join
	g.life.Lock()
	defer g.life.Unlock()
	if g.closed {
		return nil
	}
	g.closed = true
	if g.metrics != nil {
		g.metrics.Unregister(g.counts)
	}
	err = errors.Join(err, g.list.Shutdown())
	g.joining.Wait()
	return err
}

// Peers returns the live nodes, including this one, and those that died or left within peer.DeadPeerRetention, sorted by instance.
func (g *Gossip) Peers() []peer.Status { return g.members.snapshot() }

// NumLive returns the number of live nodes, including this one.
func (g *Gossip) NumLive() int { return len(g.members.living()) + 1 }

// Changed returns a channel that is signalled when Peers has changed since the last receive. It supports one reader.
func (g *Gossip) Changed() <-chan struct{} { return g.members.changed }

// SetKeys replaces the keys, starting with the next message. See Keyring for the order of a rotation.
func (g *Gossip) SetKeys(r Keyring) error {
	if err := r.check(); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	return g.authenticator.set(r)
}

var errClosed = errors.New("gossip: already closed")

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// String formats a seed for peer.Status.Through.
func (s Seed) String() string { return strings.TrimSpace(s.Through + " " + s.At.String()) }
