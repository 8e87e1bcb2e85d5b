package finder

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rekindle/agent/apiproxy"
	"rekindle/agent/discovery"
	"rekindle/agent/status"
)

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

// backends returns the API servers of live peers.
func backends(all []discovery.PeerStatus) []apiproxy.Backend {
	var list []apiproxy.Backend
	for _, p := range all {
		if p.IsLiveMaster() && p.APIPort != 0 {
			list = append(list, apiproxy.Backend{Instance: p.Instance, Health: p.API,
				Address: netip.AddrPortFrom(p.Addresses[0], uint16(p.APIPort))})
		}
	}
	return list
}

// recordPeers writes this node's view of its peers to the status and to PeersPath.
func (f *finder) recordPeers(all []discovery.PeerStatus, names map[string][]netip.Addr, mode string) {
	now := time.Now().UTC()
	peers := status.Peers{Written: now, Self: f.own.Instance, Peers: []status.Peer{}}
	d := status.Discovery{Mode: mode, Names: []status.Name{}}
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
		s, wanted := f.zone.Status(), f.n.Config.Discovery
		zone := cmp.Or(s.Zone, wanted.ZoneID) + " " + cmp.Or(s.ZoneName, wanted.ZoneName)
		d.Route53 = &status.Route53{Zone: strings.TrimSpace(zone), State: string(s.State), Error: s.Error, Hint: s.Hint,
			Wrote: s.LastWrite, Next: s.NextTry, Foreign: s.Foreign, Held: texts(s.Held)}
	}
	f.mu.Lock()
	d.Error = f.off
	if said := fmt.Sprint(mode, d.Nodes, d.Masters, d.Names); said != f.summary {
		f.summary, f.since = said, now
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

func texts[T fmt.Stringer](addresses []T) []string {
	all := make([]string, 0, len(addresses))
	for _, address := range addresses {
		all = append(all, address.String())
	}
	return all
}
