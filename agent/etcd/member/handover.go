package member

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"time"

	"rekindle/agent/etcd/peers"
	"rekindle/agent/host/nft"
	"rekindle/agent/plan"
	"rekindle/internal/sleep"
)

// dialOwn connects to this node's member without asking the store.
func (m *Members) dialOwn(ctx context.Context, member plan.Etcd) (*peers.Client, peers.Endpoint, error) {
	url := member.Scheme + "://" + net.JoinHostPort(member.Address, strconv.Itoa(member.ClientPort))
	own := peers.Endpoint{Name: member.Member, URL: url, Address: member.Address}
	address, err := netip.ParseAddr(member.Address)
	if err != nil {
		return nil, own, err
	}

	client, err := m.Dial(ctx, address, member, []peers.Endpoint{own})
	return client, own, err
}

// attend takes part in the handovers of a cluster's leadership, until ctx ends.
func (m *Members) attend(ctx context.Context, member plan.Etcd) {
	for sleep.For(ctx, time.Second) == nil {
		client, own, err := m.dialOwn(ctx, member)
		if err == nil {
			err = client.Attend(ctx, own, m.attendant(member))
			_ = client.Close()
		}
		m.Logger.Debug("no longer attending handovers", "etcd", member.Name, "error", err)
	}
}

func (m *Members) attendant(member plan.Etcd) peers.Attendant {
	a := peers.Attendant{Hold: func([]netip.Addr) {}, Release: func() {}, Leaves: func() bool { return m.Ending.Load() || m.IsAside() }}
	if net.ParseIP(member.Address).IsLoopback() { // simulated nodes share the host's packet filter
		return a
	}

	hold := nft.Hold{Port: uint16(member.ClientPort)} //nolint:gosec // it is a port
	a.Hold = func(except []netip.Addr) {
		if err := hold.Begin(except, peers.HoldLimit); err != nil {
			m.Logger.Warn("writes may fail while etcd changes its leader", "etcd", member.Name, "error", err)
		}
	}
	a.Release = func() { _ = hold.End() } // it also expires
	return a
}
