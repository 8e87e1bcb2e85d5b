package statustest

import (
	"fmt"

	"rekindle/agent/status"
)

// FullDiscovery returns a Discovery with every JSON key set.
func FullDiscovery() *status.Discovery {
	return &status.Discovery{
		Mode: "seeds", Error: "gossip: no key: store s3://prod-store/k8s: discovery/keyring.json: 403 AccessDenied",
		Nodes: 1204, Masters: 3, Since: At(7010),
		Names: []status.Name{
			{Name: "api.internal.prod", Addresses: []string{"10.0.1.5", "10.0.2.5", "10.0.3.5"}},
			{Name: "etcd-cn-north-1a.internal.prod", Addresses: []string{"10.0.1.5"}},
			{Name: "etcd-cn-north-1b.internal.prod"},
		},
		Proxy: &status.Proxy{Listen: "127.0.0.1:6443", Open: 14, Backends: []status.Backend{
			{Instance: "i-0abc12de34f567890", Address: "10.0.1.5:6443", State: "up", Open: 9},
			{Instance: "i-0bbb12de34f567891", Address: "10.0.2.5:6443", State: "unready", Open: 5},
			{Instance: "i-0ccc12de34f567892", Address: "10.0.3.5:6443", State: "down", Open: 0},
			{Instance: "i-0ddd12de34f567893", Address: "10.0.3.6:6443", State: "unknown", Open: 0},
		}},
		Route53: &status.Route53{
			Zone: "Z0123456789ABCDEFGHIJ internal.prod", State: "denied",
			Error: "zone Z0123456789ABCDEFGHIJ: route53: ChangeResourceRecordSets: 403 AccessDenied",
			Hint:  "allow route53:ChangeResourceRecordSets on the zone to the masters' role", Wrote: At(-Day), Next: At(7450),
			Foreign: []string{"api.internal.prod A: an alias of another account"}, Held: []string{"10.0.3.7", "10.0.3.8"},
		},
	}
}

// FullPeers returns peers of every kind. Some of them report malformed data.
func FullPeers() *status.Peers {
	minion := func(n int) status.Peer {
		return status.Peer{Instance: fmt.Sprintf("i-0fff12de34f56%04d", n), Node: fmt.Sprintf("ip-10-0-9-%d.cn-north-1.compute.internal", n),
			Role: "minion", Zone: "cn-north-1a", Addresses: []string{fmt.Sprintf("10.0.9.%d", n)}, State: "alive", Since: At(-float64(n) * 3600),
			Mode: "gossip", Through: "seeds 10.0.1.5:3987", Agent: "v0.1.0"}
	}
	master := func(n int, zone string) status.Peer {
		return status.Peer{Instance: fmt.Sprintf("i-0abc12de34f5678%02d", n), Node: fmt.Sprintf("ip-10-0-%d-5.cn-north-1.compute.internal", n), Role: "master",
			Zone: zone, Addresses: []string{fmt.Sprintf("10.0.%d.5", n), fmt.Sprintf("2001:db8::%d", n)}, State: "alive", Since: At(-3 * Day),
			API: "healthy", Etcd: "healthy", Mode: "gossip", Through: "disk 10.0.1.5:3987", Agent: "v0.1.0"}
	}
	peers := []status.Peer{
		minion(12), minion(3), master(3, "cn-north-1c"), master(1, "cn-north-1a"), master(2, "cn-north-1b"), minion(1), minion(8), minion(9),
		{Instance: "i-0123456789abcdef0", Role: "load\x1b[2Jbalancer", State: "alive", Mode: "static"},
	}
	peers[2].API, peers[2].Etcd, peers[2].State, peers[2].Since = "unhealthy", "starting", "suspect", At(7196)
	peers[5].State, peers[5].Since = "dead", At(7000)
	peers[6].API, peers[6].Etcd = "healthy", "healthy" // last reported state
	peers[6].State, peers[6].Since, peers[6].Role = "left", At(6900), "master"
	peers[7].State, peers[7].Since = "dead", At(6000) // too long ago to be counted
	peers[0].Pods, peers[5].Pods = []string{"100.64.12.0/24"}, []string{"100.64.1.0/24", "fd01:0:0:1::/64"}
	peers[3].Pods = []string{"10.0.7.16/28", "10.0.7.48/28", "10.0.7.64/28"}
	return &status.Peers{Version: status.PeersVersion, Written: At(7190), Self: "i-0abc12de34f567801", Peers: peers}
}

// MinionDiscovery returns the Discovery of a healthy minion.
func MinionDiscovery() *status.Discovery {
	d := FullDiscovery()
	d.Mode, d.Error, d.Route53, d.Names = "gossip", "", nil, d.Names[:1]
	d.Proxy.Backends = d.Proxy.Backends[:1]
	return d
}
