package overlay

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rekindle/agent/node/peer"
)

// How long a silent node keeps its routes, and the minimum time it keeps them after the agent starts.
//
// If gossip is blocked or the agent hangs, a node goes silent while its pods keep running. A week is enough for an operator to notice, even
// over holidays. Nothing waits for the expiry, because a reassigned network moves immediately. The only cost is an entry in three kernel
// tables for each node that an Auto Scaling group has replaced.
const (
	silentNodeRetention    = 7 * 24 * time.Hour
	minRetentionAfterStart = time.Hour
)

// Learn returns known updated with seen. A node keeps its pod networks if gossip considers it dead, or if it advertises none, as it does
// while its agent starts. A node is dropped only if:
//
//   - it left;
//   - another instance now has its address, which proves that it is gone;
//   - it has been silent for silentNodeRetention while at least one other node is live.
//
// Want resolves networks that several nodes claim.
func Learn(known []Node, self string, seen []peer.Status, now time.Time) []Node {
	all := map[string]Node{}
	for _, n := range known {
		all[n.Instance] = n
	}
	owners := map[netip.Addr]peer.Status{} // live peers by address
	for _, p := range seen {
		if p.Mode != "gossip" && p.Instance != self {
			continue // a seed: its identity is unverified
		}
		switch {
		case p.IsLive():
			if h, ok := owners[p.Addresses[0]]; !ok || p.Since.After(h.Since) { // a terminated instance looks alive for a while
				owners[p.Addresses[0]] = p
			}
		case p.State == peer.Left:
			delete(all, p.Instance)
			continue
		}
		if p.Instance == self {
			continue
		}
		n, isKnown := all[p.Instance]
		if len(p.Pods) > 0 {
			n.Pods, n.Since, n.Routed = p.Pods, p.PodsSince, p.Routed
		} else if !isKnown {
			continue
		}
		n.Instance, n.Addresses = p.Instance, p.Addresses
		if p.IsLive() {
			n.Seen = now.UTC().Truncate(time.Hour)
		} else if !isKnown {
			n.Seen = p.Since.UTC().Truncate(time.Hour)
		}
		all[p.Instance] = n
	}
	var nodes []Node
	for _, n := range all {
		owner, owned := owners[n.Addresses[0]]
		replaced := owned && owner.Instance != n.Instance
		expired := len(owners) > 1 && now.Sub(n.Seen) > silentNodeRetention
		if !replaced && !expired && n.Instance != self {
			nodes = append(nodes, n)
		}
	}
	slices.SortFunc(nodes, func(a, b Node) int { return strings.Compare(a.Instance, b.Instance) })
	return nodes
}

// Record is the state that a node saves on disk for the next start. Fields are only ever added.
type Record struct {
	Cluster string `json:"cluster"`
	Self    Node   `json:"self"`
	Others  []Node `json:"others"`
}

// Encode serialises a record deterministically.
func (r Record) Encode() ([]byte, error) {
	data, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	return append(data, '\n'), nil
}

// ParseRecord parses the output of Encode. Every node in it is kept for at least an hour, so that a machine that was off for a long time
// can hear from its peers before they expire.
func ParseRecord(data []byte, cluster string, now time.Time) (Record, error) {
	var r Record
	if err := json.Unmarshal(data, &r); err != nil {
		return Record{}, err
	}
	if r.Cluster != cluster {
		return Record{}, fmt.Errorf("it belongs to cluster %q", r.Cluster)
	}
	earliest := now.Add(minRetentionAfterStart - silentNodeRetention)
	for i := range r.Others {
		n := &r.Others[i]
		if n.Instance == "" || len(n.Addresses) == 0 {
			return Record{}, fmt.Errorf("node %q has no instance or no address", n.Instance)
		}
		for _, p := range n.Pods {
			if err := peer.CheckPods(p); err != nil {
				return Record{}, fmt.Errorf("node %s: %w", n.Instance, err)
			}
		}
		if n.Seen.Before(earliest) {
			n.Seen = earliest
		}
	}
	return r, nil
}
