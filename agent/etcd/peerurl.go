package etcd

import (
	"context"
	"net/netip"
	"net/url"
	"slices"
	"strings"
)

// A member's peer URL normally has its name, so that the member can move to another instance with its volume. Foreign members cannot
// resolve those names, so masters join them by address. Adopted data brings the URL that it had elsewhere, which no certificate here covers.

// AddressIn returns the host of a URL if that is an IP address, and otherwise "".
func AddressIn(text string) string {
	ip, err := netip.ParseAddr(hostOf(text))
	if err != nil {
		return ""
	}
	return ip.String()
}

func hostOf(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return u.Hostname()
}

// wantedPeerURL returns the URL at which all other members can reach one of ours.
func (c *changer) wantedPeerURL(m Member) string {
	byAddress := c.member.PeerURLAt(m.Address)
	withStrangers := slices.ContainsFunc(c.facts.Record.Members, func(m Member) bool { return !m.IsOurs() })
	switch {
	case withStrangers && AddressIn(m.PeerURL) == "":
		return m.PeerURL
	case withStrangers, strings.Contains(m.Name, "."): // the certificates' wildcard matches one label
		return byAddress
	}
	return c.member.PeerURLOf(m.Name)
}

// misaddressed returns a voter of ours whose peer URL has to change, or nil.
func (c *changer) misaddressed() *Member {
	return find(c.facts.Record.Members, func(m Member) bool {
		settled := m.IsOurs() && !m.Learner && m.Lost == "" && m.Address != "" && c.inView(m) != nil
		return settled && mayReaddress(m.PeerURL, c.wantedPeerURL(m), len(c.view.Members) == 1)
	})
}

// mayReaddress reports whether a peer URL should become the wanted one. Unless the member is alone, only the host may change: this node's
// plan does not tell on which port and with which scheme another member listens.
func mayReaddress(current, wanted string, isAlone bool) bool {
	from, errFrom := url.Parse(current)
	to, errTo := url.Parse(wanted)
	if errFrom != nil || errTo != nil || current == wanted {
		return false
	}
	return isAlone || from.Scheme == to.Scheme && from.Port() == to.Port()
}

// readdress changes a member's peer URL in etcd, and then in the record. If it is interrupted, recordUnlisted does the rest.
func (c *changer) readdress(ctx context.Context, m Member) error {
	wanted := c.wantedPeerURL(m)
	c.Logger.Info("changing a member's peer URL", "etcd", c.member.Name, "member", m.Name, "from", m.PeerURL, "to", wanted)
	if err := c.cluster.Update(ctx, c.inView(m).ID, wanted); err != nil {
		return again("changing the peer URL of %s: %v", m.Name, err)
	}
	return c.end(ctx, func(next *Lineage) { next.Named(m.Name).PeerURL = wanted })
}
