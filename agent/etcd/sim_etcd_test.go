package etcd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"
)

// startEtcd starts etcd with the data and configuration on disk.
func (n *node) startEtcd() {
	if n.etcd || !n.up || !n.wanted {
		return
	}
	if err := n.runEtcd(); err != nil {
		n.w.tell(n.name, "etcd: ends: %v", err)
		n.retryEtcd()
	}
}

// retryEtcd simulates Restart=always.
func (n *node) retryEtcd() {
	if n.retrying {
		return
	}
	n.retrying = true
	n.w.later(5*time.Second+time.Duration(n.w.rng.Int64N(int64(time.Second))), func() {
		n.retrying = false
		n.startEtcd()
	})
}

func (n *node) runEtcd() error {
	var config map[string]any
	if err := yaml.Unmarshal(n.config, &config); err != nil {
		return err
	}
	if n.volume.data == nil {
		data, err := n.firstEtcd(config)
		if err != nil {
			return err
		}
		n.volume.data = data
	}
	data := n.volume.data
	m := data.cell.members[data.id]
	switch {
	case data.gone:
		return fmt.Errorf("it was removed from the cluster for good")
	case n.writtenOff && n.w.record.Generation > data.cell.generation:
		// The operator declared the node lost, but it is back and cannot read the record. The protocol trusts the operator.
		n.w.stats["open: written off, and back without the record"]++
		return fmt.Errorf("the operator wrote it off")
	case m != nil && !n.foreign && n.w.record.Named(data.name) != nil && n.w.record.Named(data.name).Instance != n.name:
		// A copy of the node's disk replaced it while it was stopped. Now it is back and cannot read the record, so it cannot know that.
		n.w.stats["open: replaced by a copy, and back without the record"]++
		return fmt.Errorf("a copy runs elsewhere")
	case data.torn:
		n.w.fail("%s starts etcd on torn data", n.name)
	case m != nil && m.had && len(data.log) == 0, n.w.leaderOf(data.cell) != nil && data.cell.confirmed[data.id] > len(data.log):
		return fmt.Errorf("tocommit is out of range: it had entries, and they are gone")
	}
	n.etcd, n.etcdSince = true, time.Now()
	n.w.tell(n.name, "etcd: %s runs in cluster %d, term %d, index %d", data.name, data.cell.number, data.last(), len(data.log))
	return nil
}

// firstEtcd simulates a start without data. etcd bootstraps a new cluster or joins one that already lists the member.
func (n *node) firstEtcd(config map[string]any) (*state, error) {
	w := n.w
	name, url, token := config["name"].(string), config["initial-advertise-peer-urls"].(string), config["initial-cluster-token"].(string)
	var urls []string
	for pair := range strings.SplitSeq(config["initial-cluster"].(string), ",") {
		_, u, _ := strings.Cut(pair, "=")
		urls = append(urls, u)
	}
	if config["initial-cluster-state"] == "new" {
		if len(urls) != 1 || urls[0] != url {
			w.fail("%s creates a cluster of %v", n.name, urls)
		}
		return w.firstOfAll(token, name, url), nil
	}
	for _, other := range w.nodes {
		if !other.etcd || other.apart() || n.apart() || !slices.Contains(urls, other.agentURL()) {
			continue
		}
		c := other.volume.data.cell
		if len(c.members) != len(urls) || slices.ContainsFunc(urls, func(u string) bool { return c.seat(u) == nil }) {
			return nil, fmt.Errorf("the member list differs from initial-cluster %v", urls)
		}
		return &state{cell: c, id: c.seat(url).id, name: name}, nil
	}
	return nil, fmt.Errorf("nobody of %v answers", urls)
}

// agentURL returns the peer URL of the node's member.
func (n *node) agentURL() string {
	if m := n.volume.data.cell.members[n.volume.data.id]; m != nil {
		return m.peerURL
	}
	return ""
}

// stopEtcd kills etcd. It restarts unless the unit was stopped.
func (n *node) stopEtcd(why string) {
	if !n.etcd {
		return
	}
	n.etcd = false
	n.w.tell(n.name, "etcd: ends: %s", why)
	if n.wanted && n.up {
		n.retryEtcd()
	}
}
