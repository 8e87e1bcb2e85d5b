package grant

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"rekindle/agent/discovery"
	"rekindle/agent/node/peer"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// evidence describes a cluster with the master i-1. Its pods are in 10.244.0.0/16, and its nodes in 10.0.0.0/16.
func evidence(grants ...Grant) Evidence {
	return Evidence{Grants: grants, Pods: cidrs("10.244.0.0/16"), VPC: cidrs("10.0.0.0/16"), Now: now,
		Listed: Listed{Masters: []discovery.Seed{{Instance: "i-1", Addresses: at(1)}}}}
}

func withoutMasters() Evidence {
	e := evidence()
	e.Listed.Masters = nil
	return e
}

func claim(n int, pods ...string) peer.Status {
	return peer.Status{State: peer.Alive, Mode: "gossip",
		Peer: peer.Peer{Instance: fmt.Sprint("i-", n), Addresses: at(n), Pods: cidrs(pods...), PodsSince: now}}
}

func serving(p peer.Status) peer.Status {
	p.API, p.APIPort, p.Rollout = peer.Healthy, 6443, 7
	return p
}

func TestWhoCountsAsMaster(t *testing.T) {
	elsewhere := serving(claim(1))
	elsewhere.Addresses = at(9)
	for name, test := range map[string]struct {
		evidence Evidence
		claim    peer.Status
		counts   bool
	}{
		"with a grant":                       {evidence(master(2)), serving(claim(2)), true},
		"with a grant, and no store":         {Evidence{Grants: []Grant{master(2)}}, serving(claim(2)), true},
		"in the store":                       {evidence(), serving(claim(1)), true},
		"before anything is known":           {Evidence{}, serving(claim(2)), true},
		"a minion":                           {evidence(owner(9, "10.244.9.0/24")), serving(claim(9)), false},
		"a minion with a master's name":      {evidence(master(1)), elsewhere, false},
		"a node of etcd":                     {evidence(Grant{Kind: Server, Instance: "i-2", Addresses: at(2), Etcd: true}), serving(claim(2)), false},
		"terminated, but still in the store": {evidence(revoked(master(1))), serving(claim(1)), false},
	} {
		peers, unconfirmed := test.evidence.Confirm([]peer.Status{test.claim}, 6443)
		named := len(peer.Names("prod", peers)[peer.APIName("prod")]) > 0
		if named != test.counts || (peers[0].Rollout != 0) != test.counts || (len(unconfirmed) == 0) != test.counts {
			t.Errorf("%s: got %+v with unconfirmed %v, want it to count: %t", name, peers[0].Peer, unconfirmed, test.counts)
		}
	}
}

func TestWhoCountsAsEtcd(t *testing.T) {
	member := claim(2)
	member.Etcd = peer.Healthy
	listed := evidence()
	listed.Listed.Etcd = map[string]netip.Addr{"i-2": at(2)[0]}
	due := listed.Due(nil, []peer.Status{member})

	for name, test := range map[string]struct {
		evidence Evidence
		counts   bool
	}{
		"in etcd's record":      {listed, true},
		"with a master's grant": {evidence(due...), true},
		"by its own word":       {evidence(), false},
	} {
		if peers, _ := test.evidence.Confirm([]peer.Status{member}, 6443); (peers[0].Etcd != "") != test.counts {
			t.Errorf("%s: etcd is %q", name, peers[0].Etcd)
		}
	}
}

// While it knows no master, a node takes any claim that can be a pod network, and no other.
func TestUnsignedClaimsStayInThePodNetworks(t *testing.T) {
	e := withoutMasters()
	e.Listed.Networks = cidrs("10.244.0.0/15")
	for _, test := range []struct {
		name, network string
		overlay, vpc  bool // whether it counts from a node in that mode
	}{
		{name: "a part of podCIDRs", network: "10.244.2.0/24", overlay: true},
		{name: "a part by which podCIDRs have grown", network: "10.245.2.0/24", overlay: true},
		{name: "a prefix of the VPC", network: "10.0.3.16/28", vpc: true},
		{name: "more than podCIDRs", network: "10.0.0.0/8"},
		{name: "another node's address", network: "10.0.1.3/32"},
		{name: "a prefix with another node's address", network: "10.0.1.0/28"},
		{name: "a prefix with the resolver", network: "10.0.0.0/28"},
		{name: "a subnet", network: "10.0.2.0/24"},
		{name: "a public network", network: "198.51.100.0/28"},
		{name: "around the metadata service", network: "169.0.0.0/8"},
		{name: "around the IPv6 metadata service", network: "fd00:ec2::/80"},
	} {
		for routed, want := range map[bool]bool{false: test.overlay, true: test.vpc} {
			p := claim(600, test.network)
			p.Routed = routed
			if peers, _ := e.Confirm([]peer.Status{p, claim(259)}, 6443); (len(peers[0].Pods) > 0) != want {
				t.Errorf("%s, routed %t: got %v, want it to count: %t", test.name, routed, peers[0].Pods, want)
			}
		}
	}
}

func TestUnsignedClaimsFromTheFutureLose(t *testing.T) {
	late := claim(2, "10.244.3.0/24")
	late.PodsSince = now.AddDate(50, 0, 0)
	peers, _ := withoutMasters().Confirm([]peer.Status{late, claim(3, "10.244.3.0/24")}, 6443)
	if !peers[0].PodsSince.Before(peers[1].PodsSince) {
		t.Errorf("claims since %s and %s", peers[0].PodsSince, peers[1].PodsSince)
	}
}

func TestSignedClusterTakesOnlyGrantedNetworks(t *testing.T) {
	claims := []peer.Status{claim(2, "10.244.2.0/24"), claim(9, "10.244.9.0/24", "10.244.2.0/24")}
	peers, unconfirmed := evidence(owner(2, "10.244.2.0/24"), owner(9, "10.244.9.0/24")).Confirm(claims, 6443)

	if !slices.Equal(peers[0].Pods, cidrs("10.244.2.0/24")) || !slices.Equal(peers[1].Pods, cidrs("10.244.9.0/24")) {
		t.Errorf("networks %v and %v", peers[0].Pods, peers[1].Pods)
	}
	if !slices.Equal(unconfirmed, []Unconfirmed{{Kind: Network, Instance: "i-9"}}) || len(claims[1].Pods) != 2 {
		t.Errorf("unconfirmed %v; the claim is now %v", unconfirmed, claims[1].Pods)
	}
}

func TestDue(t *testing.T) {
	entitlement := func(n int, pods ...string) Entitlement {
		return Entitlement{Registered: now.Add(time.Duration(n) * time.Minute), Addresses: at(n), Pods: cidrs(pods...)}
	}
	withPrefix := entitlement(2, "10.244.2.0/24")
	withPrefix.Prefixes = cidrs("10.0.3.16/28")

	for name, test := range map[string]struct {
		held         []Grant
		entitlements map[string]Entitlement
		claims       []peer.Status
		want         []Grant
	}{
		"its own network": {
			entitlements: map[string]Entitlement{"i-2": entitlement(2, "10.244.2.0/24")},
			claims:       []peer.Status{claim(2, "10.244.2.0/24", "10.244.3.0/24")},
			want:         []Grant{owner(2, "10.244.2.0/24")},
		},
		"a node with another plugin claims nothing": {
			entitlements: map[string]Entitlement{"i-2": entitlement(2, "10.244.2.0/24")},
			claims:       []peer.Status{claim(2)},
		},
		"a forged claim takes nothing away": {
			held:         []Grant{owner(2, "10.244.2.0/24")},
			entitlements: map[string]Entitlement{"i-2": entitlement(2, "10.244.2.0/24")},
			claims:       []peer.Status{claim(2)},
			want:         []Grant{owner(2, "10.244.2.0/24")},
		},
		"a prefix": {
			entitlements: map[string]Entitlement{"i-2": withPrefix},
			claims:       []peer.Status{claim(2, "10.0.3.16/28", "10.0.3.32/28")},
			want:         []Grant{{Kind: Network, Instance: "i-2", Addresses: at(2), Prefixes: cidrs("10.0.3.16/28")}},
		},
		"a Node that was registered with a part of another's network": {
			entitlements: map[string]Entitlement{"i-2": entitlement(2, "10.244.2.0/24"), "i-9": entitlement(9, "10.244.2.128/25")},
			claims:       []peer.Status{claim(9, "10.244.2.128/25")},
		},
		"a Node that was registered with a subnet": {
			entitlements: map[string]Entitlement{"i-9": entitlement(9, "10.0.1.0/24")},
			claims:       []peer.Status{claim(9, "10.0.1.0/24")},
		},
		"terminated": {
			held:         []Grant{master(2), owner(2, "10.244.2.0/24"), owner(3, "10.244.3.0/24")},
			entitlements: map[string]Entitlement{"i-2": {Terminated: true}},
			want:         []Grant{revoked(master(2)), revoked(owner(2))},
		},
		"a master that does not lead": {
			held:   []Grant{owner(2, "10.244.2.0/24")},
			claims: []peer.Status{claim(2, "10.244.2.0/24"), claim(3, "10.244.3.0/24")},
		},
	} {
		if diff := cmp.Diff(test.want, evidence(test.held...).Due(test.entitlements, test.claims), byValue); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
