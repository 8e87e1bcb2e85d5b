// Package grant lets the masters state who is a server, and which node owns a pod network.
//
// Every node has the gossip key, so gossip only carries claims. A master signs a Grant with the key of the Kubernetes certificate
// authority, gossip spreads it, and each node keeps the newest ones in its Book. Evidence then tells the claims that a grant or the store
// confirms from all others. docs/explanations/security.md describes what this protects.
package grant

import (
	"net/netip"
	"slices"
	"time"
)

// Kind is what a grant is about. An instance has at most one grant of each kind.
type Kind int

// The kinds. Their numbers are part of the wire format.
const (
	Server  Kind = 1 // the instance runs an API server or etcd
	Network Kind = 2 // the instance owns pod networks
)

// Grant is a master's statement about an instance. It is valid until a later one replaces it, so it outlasts an outage of all masters.
type Grant struct {
	Kind      Kind
	Instance  string
	Issued    time.Time    // to the millisecond. If two grants contradict each other, the later one wins
	Revoked   bool         // the instance is terminated
	Addresses []netip.Addr // the instance's own, best first; at least one

	APIPort int  // of a Server's API server; 0 if it has none
	Etcd    bool // a Server has a member of etcd

	Pods     []netip.Prefix // a Network's part of kubernetes.podCIDRs
	Prefixes []netip.Prefix // a Network's prefixes of the VPC
}

// How long a revocation is kept. Once it is forgotten, a node can replay the grant, which then counts until a master revokes it again.
// Servers are few, and their addresses go into the cluster's names. A replayed network leads nowhere, and loses against its next owner.
const (
	serverRevocationLife  = 30 * 24 * time.Hour
	networkRevocationLife = time.Hour
)

// subject identifies the grants that replace each other.
type subject struct {
	kind     Kind
	instance string
}

func (g Grant) subject() subject { return subject{g.Kind, g.Instance} }

// IsMaster reports whether the grant makes its instance a master.
func (g Grant) IsMaster() bool { return g.Kind == Server && !g.Revoked && g.APIPort != 0 }

// API returns where a master's API server listens.
func (g Grant) API() netip.AddrPort { return netip.AddrPortFrom(g.Addresses[0], uint16(g.APIPort)) }

// expired reports whether g is a revocation that is no longer kept.
func (g Grant) expired(now time.Time) bool {
	life := networkRevocationLife
	if g.Kind == Server {
		life = serverRevocationLife
	}
	return g.Revoked && now.Sub(g.Issued) > life
}

// networks returns the pod networks of both sorts.
func (g Grant) networks() []netip.Prefix { return slices.Concat(g.Pods, g.Prefixes) }

// says reports whether two grants of one subject have the same content, whenever they were issued.
func (g Grant) says(o Grant) bool {
	return g.Revoked == o.Revoked && g.APIPort == o.APIPort && g.Etcd == o.Etcd &&
		slices.Equal(g.Addresses, o.Addresses) && slices.Equal(g.Pods, o.Pods) && slices.Equal(g.Prefixes, o.Prefixes)
}
