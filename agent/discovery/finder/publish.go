package finder

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rekindle/agent/discovery/grant"
	"rekindle/agent/discovery/route53"
	"rekindle/agent/host"
	"rekindle/agent/node/peer"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

const (
	// publishInterval is how often membership is reapplied when nothing changes. That repairs edits to /etc/hosts and to the overlay's routes,
	// and refreshes the status. A shorter interval repairs sooner, but rewrites the list of peers more often.
	publishInterval = 10 * time.Second
	// publishDelay coalesces a burst of changes into one update, and delays every update by that much.
	publishDelay = 200 * time.Millisecond
)

// publishLoop keeps the names, the proxy's backends, the zone and the status in sync with membership.
func (f *finder) publishLoop(ctx context.Context) {
	for {
		f.publish(ctx, f.look())
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
			if sleep.For(ctx, publishDelay) != nil { // coalesce bursts of changes
				return
			}
		case <-time.After(publishInterval):
		}
	}
}

// publish updates everything that depends on membership.
func (f *finder) publish(ctx context.Context, v view) {
	all := v.peers
	f.Evidence.Set(v.evidence, nil) // before Others, which wakes the overlay
	f.Others.Set(all, nil)
	cluster := f.settings.Cluster
	usable := peer.LastResort(all)
	names := peer.Names(cluster, usable)
	if lines := hostLines(names); len(lines) > 0 { // otherwise keep the last known names
		if _, err := f.Host.Write(ctx, host.File{Path: HostsPath, Mode: 0o644, Content: lines}); err != nil && ctx.Err() == nil {
			f.Logger.Warn("cannot write the cluster's names", "path", HostsPath, "error", err)
		}
	}
	if f.proxy != nil {
		f.proxy.SetBackends(withSilentMasters(backends(usable), f.proxy.Status(), v.evidence.Servers(f.apiPort())))
		names[peer.APIName(cluster)] = []netip.Addr{f.listen.Addr()}
	}
	others, _ := f.Host.OutsideBlock("/etc/hosts", "names") // Block reports a file that cannot be read
	if _, err := f.Host.Block(ctx, "/etc/hosts", "names", hostLines(untaken(names, others))); err != nil && ctx.Err() == nil {
		f.Logger.Warn("cannot write the cluster's names", "path", "/etc/hosts", "error", err)
	}
	if f.zone != nil && v.mode == "gossip" {
		if err := f.zone.Update(route53.ViewOf(cluster, f.own.Instance, all)); err != nil {
			f.Logger.Warn("route53", "error", err)
		}
	}
	f.recordPeers(v, names)
}

// untaken leaves out the zones' names that other lines of /etc/hosts define. A member of kOps can have such a name, and etcd
// must not find a second address for it during a move.
func untaken(names map[string][]netip.Addr, hosts []byte) map[string][]netip.Addr {
	names = maps.Clone(names)
	for line := range strings.Lines(string(hosts)) {
		entry, _, _ := strings.Cut(line, "#")
		for name := range strings.FieldsSeq(entry) {
			if strings.HasPrefix(name, "etcd-") {
				delete(names, name)
			}
		}
	}
	return names
}

// hostLines formats names as sorted hosts(5) lines.
func hostLines(names map[string][]netip.Addr) []byte {
	var lines bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(names)) {
		for _, address := range names[name] {
			fmt.Fprintf(&lines, "%s %s\n", address, name)
		}
	}
	return lines.Bytes()
}

// recordPeers writes this node's view of its peers to the status and to PeersPath.
func (f *finder) recordPeers(v view, names map[string][]netip.Addr) {
	all, mode, now := v.peers, v.mode, time.Now().UTC()
	peers := status.Peers{Written: now, Self: f.own.Instance, Peers: []status.Peer{}}
	d := status.Discovery{Mode: mode, Names: []status.Name{}, Unconfirmed: claimants(v.unconfirmed)}
	for _, p := range all {
		peers.Peers = append(peers.Peers, status.Peer{Instance: p.Instance, Node: p.Node, Role: p.Role, Zone: p.Zone,
			Addresses: texts(p.Addresses), State: string(p.State), Since: p.Since, API: string(p.API), Etcd: string(p.Etcd),
			Mode: p.Mode, Through: p.Through, Agent: p.Version, Pods: texts(p.Pods)})
		if p.IsLive() {
			d.Nodes++
			if p.API != "" {
				d.Masters++
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		d.Names = append(d.Names, status.Name{Name: name, Addresses: texts(names[name])})
	}
	if f.proxy != nil {
		s := f.proxy.Status()
		d.Proxy = &status.Proxy{Listen: f.listen.String(), Open: s.Open, Backends: []status.Backend{}}
		for _, b := range s.Backends {
			d.Proxy.Backends = append(d.Proxy.Backends, status.Backend{Instance: b.Instance, Address: b.Address.String(), State: string(b.State), Open: b.Open})
		}
	}
	if f.zone != nil {
		s, wanted := f.zone.Status(), f.settings.Discovery
		zone := cmp.Or(s.Zone, wanted.ZoneID) + " " + cmp.Or(s.ZoneName, wanted.ZoneName)
		d.Route53 = &status.Route53{Zone: strings.TrimSpace(zone), State: string(s.State), Error: s.Error, Hint: s.Hint,
			Wrote: s.LastWrite, Next: s.NextTry, Foreign: s.Foreign, Held: texts(s.Held)}
	}
	f.mu.Lock()
	d.Error = f.gossipError
	if summary := fmt.Sprint(mode, d.Nodes, d.Masters, d.Names); summary != f.summary {
		f.summary, f.since = summary, now
	}
	d.Since = f.since
	f.mu.Unlock()
	f.Recorder.SetDiscovery(d)
	path, err := f.Host.Path(PeersPath)
	if err == nil {
		err = peers.Save(path)
	}
	if err != nil {
		f.Logger.Debug("peers", "path", PeersPath, "error", err)
	}
}

// maxShownUnconfirmed limits the status. Any node can make up members.
const maxShownUnconfirmed = 20

// claimants returns the first instances with unconfirmed claims.
func claimants(unconfirmed []grant.Unconfirmed) (instances []string) {
	for _, d := range unconfirmed[:min(len(unconfirmed), maxShownUnconfirmed)] {
		instances = append(instances, d.Instance)
	}
	return slices.Compact(instances)
}

func texts[T fmt.Stringer](addresses []T) []string {
	all := make([]string, 0, len(addresses))
	for _, address := range addresses {
		all = append(all, address.String())
	}
	return all
}
