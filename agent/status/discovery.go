package status

import (
	"slices"
	"strings"
	"time"

	"rekindle/agent/human"
	"rekindle/agent/reasons"
)

// Discovery describes how this node finds other nodes. They are listed separately in Peers, because there may be thousands.
type Discovery struct {
	Mode    string    `json:"mode"`            // how nodes are found now: "gossip", "route53", "seeds" or "static"
	Error   string    `json:"error,omitempty"` // why Mode differs from the configured mode
	Nodes   int       `json:"nodes"`           // live nodes, including this one
	Masters int       `json:"masters"`         // live nodes with an API server
	Since   time.Time `json:"since"`           // of the last change
	Names   []Name    `json:"names"`           // sorted alphabetically
	Proxy   *Proxy    `json:"proxy,omitempty"` // on nodes that have one
	Route53 *Route53  `json:"route53,omitempty"`
}

// Name is one of the cluster's DNS names, with the addresses it resolves to on this node.
type Name struct {
	Name      string   `json:"name"`
	Addresses []string `json:"addresses"`
}

// Proxy is the state of the node's local proxy to the API servers.
type Proxy struct {
	Listen   string    `json:"listen"`
	Open     int       `json:"open"` // connections
	Backends []Backend `json:"backends"`
}

// Backend is an API server as the proxy sees it.
type Backend struct {
	Instance string `json:"instance"`
	Address  string `json:"address"`
	State    string `json:"state"` // defined by package apiproxy
	Open     int    `json:"open"`  // connections
}

// Route53 is the state of this master's updates to the hosted zone.
type Route53 struct {
	Zone    string    `json:"zone,omitempty"` // id and name
	State   string    `json:"state"`          // defined by package discovery/route53
	Error   string    `json:"error,omitempty"`
	Hint    string    `json:"hint,omitempty"`
	Foreign []string  `json:"foreign"`        // needed names that have another owner, with the reason
	Held    []string  `json:"held"`           // addresses kept because no majority of masters is visible
	Wrote   time.Time `json:"wrote,omitzero"` // this node's last change
	Next    time.Time `json:"next,omitzero"`  // the next attempt
}

// SetDiscovery records a copy of d and updates the related warnings.
func (b *Recorder) SetDiscovery(d Discovery) {
	d = sanitizedCopy(d, discoveryShown)
	b.update(func(s *Status) {
		s.Discovery = &d
		s.warnOfDiscovery(&d)
	})
}

// GossipOff warns that err keeps this node out of gossip. A nil err clears the warning.
func (b *Recorder) GossipOff(err error) { b.warnOrResolve(reasons.GossipOff, err) }

// APIProxyOff warns that err keeps the API proxy from accepting connections. A nil err clears the warning.
func (b *Recorder) APIProxyOff(err error) { b.warnOrResolve(reasons.APIProxyOff, err) }

// OverlayOff warns that err keeps this node's pods from reaching pods on other nodes. A nil err clears the warning.
func (b *Recorder) OverlayOff(err error) { b.warnOrResolve(reasons.OverlayOff, err) }

// warnOrResolve sets a warning from err and its hint, or clears the warning if err is nil.
func (b *Recorder) warnOrResolve(reason reasons.Reason, err error) {
	if err == nil {
		b.Resolve(reason)
		return
	}
	_, hint := reasons.Of(err)
	b.SetWarnings(reason, hint, sanitize(reasons.Message(err), discoveryShown))
}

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

// warnOfDiscovery replaces the discovery warnings. A missing Route 53 zone is fine in gossip mode; many clusters have none.
func (s *Status) warnOfDiscovery(d *Discovery) {
	var unreached, denied, unusable, foreign, hint string
	if p := d.Proxy; p != nil && len(p.Backends) > 0 && !slices.ContainsFunc(p.Backends, Backend.Usable) {
		unreached = "no API server that the proxy at " + p.Listen + " knows of is up: " + strings.Join(p.states(), ", ")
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
	s.updateWarning(reasons.NoMaster, "", "", human.When(d.Masters == 0, "no master is known to be alive"))
	s.updateWarning(reasons.APIUnreached, "", "", unreached)
	s.updateWarning(reasons.Route53Denied, "", hint, denied)
	s.updateWarning(reasons.Route53Unusable, "", hint, unusable)
	s.updateWarning(reasons.Route53Foreign, "", "", foreign)
}

// updateWarning sets the single warning with this reason and prefix. The warning keeps its timestamp when its text changes. An empty text
// removes it.
func (s *Status) updateWarning(reason reasons.Reason, prefix, hint, text string) {
	is := func(w Warning) bool { return w.Reason == reason && strings.HasPrefix(w.Message, prefix) }
	i := slices.IndexFunc(s.Warnings, is)
	switch {
	case text == "":
		s.Warnings = slices.DeleteFunc(s.Warnings, is)
	case i < 0:
		s.warn(reason, hint, prefix+text)
	default:
		s.Warnings[i].Message = prefix + text
		if hint != "" {
			s.Warnings[i].Hint = hint
		}
	}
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
