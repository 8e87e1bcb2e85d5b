package status

import (
	"slices"
	"strings"
	"time"

	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
)

// Discovery describes how this node finds other nodes. They are listed separately in Peers, because there may be thousands.
type Discovery struct {
	// Mode is the method in use now, unlike the setting of the same name: `gossip`, `route53` (DNS), `seeds` (the store's
	// list of masters) or `static` (the configured list).
	Mode    string    `json:"mode"`
	Error   string    `json:"error,omitempty"`   // why the configured mode is not in use or does not work
	Nodes   int       `json:"nodes"`             // live nodes, including this one
	Masters int       `json:"masters"`           // live nodes with an API server
	Since   time.Time `json:"since"`             // when that last changed
	Names   []Name    `json:"names"`             // the cluster's DNS names, sorted alphabetically
	Proxy   *Proxy    `json:"proxy,omitempty"`   // the local proxy to the API servers, on nodes that have one
	Route53 *Route53  `json:"route53,omitempty"` // the hosted zone, on masters that use Route 53

	// Unsigned is set only by agents up to 0.2.0: the masters that issue no grants.
	Unsigned []string `json:"unsigned,omitempty"`
	// Unconfirmed are up to 20 nodes that claim to be a server or to own a pod network without a grant; this node ignores
	// those claims.
	Unconfirmed []string `json:"unconfirmed,omitempty"`
}

// Name is one of the cluster's DNS names, with the addresses it resolves to on this node.
type Name struct {
	Name      string   `json:"name"`      // the name, such as `api.internal.prod`
	Addresses []string `json:"addresses"` // what it resolves to on this node
}

// Proxy is the state of the node's local proxy to the API servers.
type Proxy struct {
	Listen   string    `json:"listen"`   // the address that it listens on
	Open     int       `json:"open"`     // how many connections are open
	Backends []Backend `json:"backends"` // the API servers as the proxy sees them
}

// Backend is an API server as the proxy sees it.
type Backend struct {
	Instance string `json:"instance"` // the master's instance ID
	Address  string `json:"address"`  // the address and port of its API server
	// State is `up`, `unready` (it says so, or answers too late), `down` (it accepts no connections) or `unknown` (not
	// checked yet).
	State string `json:"state"`
	Open  int    `json:"open"` // how many connections go to it
}

// Route53 is the state of this master's updates to the hosted zone.
type Route53 struct {
	Zone string `json:"zone,omitempty"` // the zone's ID and name
	// State is `ready`, `unknown` (not queried yet), or why the zone cannot be used: `missing`, `unfit`, `denied`,
	// `throttled`, `silent` or `failing`.
	State   string    `json:"state"`
	Error   string    `json:"error,omitempty"` // the last failure
	Hint    string    `json:"hint,omitempty"`  // what to do about it
	Foreign []string  `json:"foreign"`         // names that have another owner and are left alone, each with the reason
	Held    []string  `json:"held"`            // addresses of unseen masters, kept because this master sees no majority
	Wrote   time.Time `json:"wrote,omitzero"`  // when this master last changed a DNS record
	Next    time.Time `json:"next,omitzero"`   // when it tries again
}

// SetDiscovery records a copy of d and updates the related warnings.
func (r *Recorder) SetDiscovery(d Discovery) {
	d = sanitizedCopy(d, discoveryTextLimit)
	r.update(func(s *Status) {
		s.Discovery = &d
		s.updateDiscoveryWarnings(&d)
	})
}

// GossipOff warns that err keeps this node out of gossip. A nil err clears the warning.
func (r *Recorder) GossipOff(err error) { r.warnOrResolve(reasons.GossipOff, err) }

// APIProxyOff warns that err keeps the API proxy from accepting connections. A nil err clears the warning.
func (r *Recorder) APIProxyOff(err error) { r.warnOrResolve(reasons.APIProxyOff, err) }

// OverlayOff warns that err keeps this node's pods from reaching pods on other nodes. A nil err clears the warning.
func (r *Recorder) OverlayOff(err error) { r.warnOrResolve(reasons.OverlayOff, err) }

// Values in Discovery that this package interprets.
const (
	modeGossip     = "gossip"
	backendUp      = "up"
	backendUnknown = "unknown"
	zoneMissing    = "missing"
	zoneDenied     = "denied"
	zoneUnfit      = "unfit"
	zoneSilent     = "silent"
)

// updateDiscoveryWarnings replaces the discovery warnings. A missing Route 53 zone is fine in gossip mode; many clusters have none.
func (s *Status) updateDiscoveryWarnings(d *Discovery) {
	var unreachable, denied, unusable, foreign, hint string
	if p := d.Proxy; p != nil && len(p.Backends) > 0 && !slices.ContainsFunc(p.Backends, Backend.Usable) {
		unreachable = "the proxy at " + p.Listen + " has no API server that is up: " + strings.Join(p.states(), ", ")
	}
	if r := d.Route53; r != nil {
		hint, foreign = r.Hint, strings.Join(r.Foreign, "; ")
		switch {
		case r.State == zoneDenied:
			denied = r.problem()
		case r.State == zoneUnfit, r.State == zoneMissing && d.Mode != modeGossip:
			unusable = r.problem()
		}
	}
	s.updateWarning(reasons.NoMasterKnown, "", "", human.When(d.Masters == 0, "no master is known to be alive"))
	s.updateWarning(reasons.APIUnreachable, "", "", unreachable)
	s.updateWarning(reasons.Route53Denied, "", hint, denied)
	s.updateWarning(reasons.Route53ZoneUnusable, "", hint, unusable)
	s.updateWarning(reasons.Route53NameForeign, "", "", foreign)
}

// Usable reports whether the backend gets connections, which includes backends that have not been checked yet.
func (b Backend) Usable() bool { return b.State == backendUp || b.State == backendUnknown }

func (p *Proxy) states() []string {
	var states []string
	for _, b := range p.Backends {
		states = append(states, b.Address+" is "+b.State)
	}
	return states
}

// GossipWithoutZone reports whether gossip finds the nodes and no hosted zone was configured or ever found, as in closed networks.
func (d *Discovery) GossipWithoutZone() bool {
	r := d.Route53
	return d.Mode == modeGossip && r != nil && r.Zone == "" && (r.State == zoneMissing || r.State == zoneSilent)
}

// problem returns the error, falling back to the state.
func (r *Route53) problem() string {
	if r.Error != "" {
		return r.Error
	}
	return "Route 53 is " + r.State
}
