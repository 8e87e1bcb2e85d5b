package route53

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"rekindle/agent/node/peer"
)

// View is what a master sees of its cluster.
type View struct {
	// Names are the desired records, from peer.Names.
	Names map[string][]netip.Addr
	// Live holds the addresses of all live nodes that run an API server or etcd, healthy or not.
	Live []netip.Addr
	// Rank is the number of live masters with a lower instance ID. Rank 0 writes immediately; the others write only if a record stays wrong.
	Rank int
}

// ViewOf returns the view of the master with this instance ID. peers must include that master.
func ViewOf(cluster, instance string, peers []peer.Status) View {
	v := View{Names: peer.Names(cluster, peers)}
	for _, p := range peers {
		if !p.IsLive() || p.API == "" && p.Etcd == "" {
			continue
		}
		v.Live = append(v.Live, p.Addresses...)
		if p.Role == "master" && p.Instance < instance {
			v.Rank++
		}
	}
	return v
}

// normalize validates the view and returns it in canonical form for comparison.
func (v View) normalize(domain string) (View, error) {
	n := View{Names: map[string][]netip.Addr{}, Live: normalizeAddrs(v.Live), Rank: max(v.Rank, 0)}
	for name, addresses := range v.Names {
		full := fqdn(name)
		if !below(full, domain) {
			return View{}, fmt.Errorf("route53: %s is not a name under %s", name, domain)
		}
		if addresses = normalizeAddrs(addresses); len(addresses) > 0 {
			n.Names[full] = addresses
		}
	}
	return n, nil
}

// normalizeAddrs sorts and deduplicates addresses, and drops those that other nodes cannot reach.
func normalizeAddrs(addresses []netip.Addr) []netip.Addr {
	set := map[netip.Addr]bool{}
	for _, a := range addresses {
		a = a.Unmap().WithZone("")
		if a.IsValid() && !a.IsUnspecified() && !a.IsMulticast() && !a.IsLinkLocalUnicast() {
			set[a] = true
		}
	}
	return slices.SortedFunc(maps.Keys(set), netip.Addr.Compare)
}

// family returns the addresses that a record set of this type can hold.
func family(kind string, addresses []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return a.Is4() != (kind == "A") })
}
