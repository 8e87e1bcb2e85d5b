package finder

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rekindle/agent/discovery"
	"rekindle/agent/discovery/gossip"
	"rekindle/agent/node/peer"
	"rekindle/agent/store/storekey"
	"rekindle/internal/sleep"
)

const (
	// fallbackInterval is how often a node queries the store, DNS and the configuration while gossip knows no master. A shorter interval
	// finds a new master sooner, but all nodes send these requests at the same time during an outage.
	fallbackInterval = 30 * time.Second
	// fallbackCheckInterval is how often a node checks whether gossip knows a master. The check is local.
	fallbackCheckInterval = 5 * time.Second
)

// fallbackLoop looks for masters in other ways while gossip knows of none.
func (f *finder) fallbackLoop(ctx context.Context) {
	for next := 10 * time.Millisecond; sleep.About(ctx, next) == nil; next = fallbackCheckInterval {
		if f.own.API != "" || f.look().hearsMaster() {
			continue
		}
		found := f.fallbackMasters(ctx)
		f.mu.Lock()
		f.fallback = found
		f.mu.Unlock()
		f.changed()
		if sleep.About(ctx, fallbackInterval) != nil {
			return
		}
	}
}

// comparePeers sorts masters first, then by role and instance.
func comparePeers(a, b peer.Status) int {
	rank := func(p peer.Status) int {
		if p.API != "" {
			return 0
		}
		return 1
	}
	return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Role, b.Role), cmp.Compare(a.Instance, b.Instance))
}

// fallbackMasters returns the masters known without gossip: from DNS (if Route 53 is used), the store and the configuration. They may be
// dead; the proxy's health checks detect that.
func (f *finder) fallbackMasters(ctx context.Context) []peer.Status {
	ctx, cancel := context.WithTimeout(ctx, fallbackInterval/2)
	defer cancel()
	port := f.apiPort()
	var all []peer.Status
	add := func(instance string, addresses []netip.Addr, mode, through string) {
		known := func(s peer.Status) bool { return s.Addresses[0] == addresses[0] }
		if len(addresses) == 0 || slices.ContainsFunc(all, known) {
			return
		}
		if instance == "" {
			instance = addresses[0].String()
		}
		all = append(all, peer.Status{State: peer.Alive, Since: time.Now().UTC(), Mode: mode, Through: through,
			Peer: peer.Peer{Instance: instance, Role: "master", Addresses: addresses, APIPort: port, API: peer.Healthy}})
	}
	if f.settings.Discovery.Mode != "gossip" {
		for _, address := range f.lookup(ctx, peer.APIName(f.settings.Cluster)) {
			add("", []netip.Addr{address}, "route53", peer.APIName(f.settings.Cluster))
		}
	}
	seeds, err := f.refreshSeeds(ctx)
	if err != nil {
		f.Logger.Info("cannot read the seeds", "error", err)
	}
	for _, s := range seeds {
		add(s.Instance, s.Addresses, "seeds", storekey.Seeds)
	}
	for _, text := range f.settings.Discovery.Masters {
		for _, address := range f.resolve(ctx, hostOf(text)) {
			add("", []netip.Addr{address}, "static", text)
		}
	}
	if len(all) == 0 && err != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.fallback // no source answered: keep the last result
	}
	return all
}

// hostOf returns the host part of "host", "host:port", "[host]" or "[host]:port".
func hostOf(text string) string {
	if h, _, err := net.SplitHostPort(text); err == nil {
		return h
	}
	return strings.Trim(text, "[]")
}

// resolve parses an address literal or looks up a host name.
func (f *finder) resolve(ctx context.Context, text string) []netip.Addr {
	if address, err := netip.ParseAddr(text); err == nil {
		return []netip.Addr{address}
	}
	return f.lookup(ctx, text)
}

func (f *finder) lookup(ctx context.Context, name string) []netip.Addr {
	conf, err := f.Host.Path("/etc/resolv.conf")
	if err != nil {
		return nil
	}
	found, err := discovery.Resolver{Conf: conf}.Lookup(ctx, name)
	if err != nil {
		f.Logger.Debug("name servers", "name", name, "error", err)
	}
	return found
}

// gossipSeeds returns addresses at which to join gossip. Only a master without peers queries EC2: minions lack the permission, and other
// masters already know a peer.
func (f *finder) gossipSeeds(ctx context.Context) []gossip.Seed {
	ctx, cancel := context.WithTimeout(ctx, fallbackInterval/2) // peers saved on disk are not tried until this returns
	defer cancel()
	port := uint16(f.settings.Discovery.Gossip.Port)
	var all []gossip.Seed
	add := func(through string, addresses ...netip.Addr) {
		for _, address := range addresses {
			if !slices.Contains(f.own.Addresses, address) {
				all = append(all, gossip.Seed{At: netip.AddrPortFrom(address, port), Through: through})
			}
		}
	}
	seeds, err := f.refreshSeeds(ctx)
	if err != nil {
		f.Logger.Info("cannot read the seeds", "error", err)
	}
	for _, s := range seeds {
		add("seeds", s.Addresses...)
	}
	for _, text := range f.settings.Discovery.Masters {
		add("static", f.resolve(ctx, hostOf(text))...)
	}
	g := f.currentGossip()
	alone := g == nil || g.NumLive() < 2
	if f.own.API != "" && alone && f.ec2.due() {
		tagged, err := f.instanceAddresses(ctx, nil)
		if err != nil {
			f.Logger.Info("cannot list the cluster's instances", "error", err)
		}
		for _, i := range tagged {
			add("tags", i...)
		}
	}
	return all
}
