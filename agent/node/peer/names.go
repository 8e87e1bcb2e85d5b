package peer

import (
	"maps"
	"net/netip"
	"slices"
	"time"
)

// DeadPeerRetention is how long a node that died or left stays in the list of peers, and so how long a dead master can stay in the names.
//
// While any master is alive, a dead one leaves the names as soon as gossip declares it dead (SuspicionMult in gossip/config.go), and this
// time affects only `rekindle status --peers` and the metrics. While no master is alive, LastResort keeps the dead ones in the names and
// the proxy.
//
// A longer time lets an isolated node keep its masters through a longer gossip outage, but clients try terminated masters for longer, at
// addresses that EC2 may have reassigned. A shorter time makes such a node depend sooner on the store and DNS. docs/explanations/discovery.md and the
// help text of rekindle_gossip_members state the value.
const DeadPeerRetention = 10 * time.Minute

// Names maps the cluster's names to addresses, for the hosts block, Route 53 and CoreDNS. Only live peers are included:
//
//   - api.internal.<cluster>: the masters whose API server is healthy; when none is, all that have one
//   - etcd-<zone>.internal.<cluster>: the nodes of a zone whose etcd is healthy; when none is, all that have one
//
// Addresses are sorted, so the same peers always give the same result.
func Names(cluster string, peers []Status) map[string][]netip.Addr {
	names, healthy := map[string][]netip.Addr{}, map[string][]netip.Addr{}
	add := func(name string, p Status, health Health) {
		if health == "" || !p.IsLive() {
			return
		}
		names[name] = append(names[name], p.Addresses[0])
		if health == Healthy {
			healthy[name] = append(healthy[name], p.Addresses[0])
		}
	}
	for _, p := range peers {
		add(APIName(cluster), p, p.API)
		if p.Zone != "" {
			add("etcd-"+p.Zone+".internal."+cluster, p, p.Etcd)
		}
	}
	maps.Copy(names, healthy) // if any peer is healthy, omit the unhealthy ones
	for name, addresses := range names {
		slices.SortFunc(addresses, netip.Addr.Compare)
		names[name] = slices.Compact(addresses)
	}
	return names
}

// APIName returns the DNS name that nodes use for the API servers.
func APIName(cluster string) string { return "api.internal." + cluster }

// LastResort returns the peers to use for names and connections. If no master is alive, it marks the dead masters as suspect so that they
// are still used, because an isolated node sees every master as dead. DeadPeerRetention limits how long that lasts.
func LastResort(all []Status) []Status {
	if slices.ContainsFunc(all, Status.IsLiveMaster) {
		return all
	}
	all = slices.Clone(all)
	for i := range all {
		if all[i].API != "" && all[i].State == Dead {
			all[i].State = Suspect
		}
	}
	return all
}
