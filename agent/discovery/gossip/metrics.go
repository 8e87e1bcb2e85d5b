package gossip

import (
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rekindle/agent/node/peer"
)

// The Prometheus metrics. Add a new metric here, in Describe and Collect, and run `make golden`.
var (
	membersMetric = metric("members", "Other nodes by state: alive, suspect, dead or left. The last two count for 10 minutes.", "state")
	changesMetric = metric("changes_total", "Membership events: join, update, leave (also by dying), or conflict (two nodes claim one instance).", "event")
	refusedMetric = metric("refused_total", "Ignored packets, connections and nodes: malformed, label (another cluster's, or none), key (unknown), "+
		"replayed, cluster (another one with our key), busy, or forged (a grant that no master signed).", "reason")
	joinsMetric = metric("joins_total", "Attempts to join at an address, by its source (disk, seeds, tags, static, gossip or other) and result "+
		"(answered or failed).", "through", "result")
	bytesMetric    = metric("bytes_total", "Bytes sent and received, excluding network headers.", "direction")
	healthMetric   = metric("lateness", "How late this node is with its probes: 0 is fine, 8 the worst. Late nodes suspect others wrongly.")
	seedSources    = []string{"disk", "seeds", "tags", "static", "gossip"}
	reportInterval = time.Minute // minimum time between logged refusals with the same reason
)

func metric(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("rekindle_gossip_"+name, help, labels, nil)
}

// counts holds gossip's counters. It implements prometheus.Collector.
type counts struct {
	gossip *Gossip

	mu       sync.Mutex
	refused  map[string]uint64
	reported map[string]time.Time
	joins    map[[2]string]uint64
}

func newCounts(g *Gossip) *counts {
	c := &counts{gossip: g, refused: map[string]uint64{}, reported: map[string]time.Time{}, joins: map[[2]string]uint64{}}
	for _, reason := range refusedReasons {
		c.refused[reason] = 0
	}
	return c
}

// refuse counts a refusal, and logs it at most once a minute per reason.
func (c *counts) refuse(reason string, from net.Addr) {
	c.mu.Lock()
	c.refused[reason]++
	total := c.refused[reason]
	last, before := c.reported[reason]
	report := !before || time.Since(last) > reportInterval
	if report {
		c.reported[reason] = time.Now()
	}
	c.mu.Unlock()
	if report {
		c.gossip.log.Warn("gossip: refused", "reason", reason, "from", from, "total", total)
	}
}

func (c *counts) joined(through string, answered bool) {
	result := "failed"
	if answered {
		result = "answered"
	}
	if !slices.Contains(seedSources, through) {
		through = "other"
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.joins[[2]string{through, result}]++
}

// Describe implements prometheus.Collector.
func (c *counts) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		membersMetric, changesMetric, refusedMetric, joinsMetric, bytesMetric, healthMetric,
	} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (c *counts) Collect(to chan<- prometheus.Metric) {
	send := func(d *prometheus.Desc, kind prometheus.ValueType, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, kind, value, labels...)
	}
	g := c.gossip
	states := map[peer.State]int{}
	for _, p := range g.Peers() {
		states[p.State]++
	}
	for _, state := range []peer.State{peer.Alive, peer.Suspect, peer.Dead, peer.Left} {
		send(membersMetric, prometheus.GaugeValue, float64(states[state]), string(state))
	}
	for event, n := range g.members.eventCounts() {
		send(changesMetric, prometheus.CounterValue, float64(n), event)
	}
	send(bytesMetric, prometheus.CounterValue, float64(g.guard.sent.Load()), "sent")
	send(bytesMetric, prometheus.CounterValue, float64(g.guard.received.Load()), "received")
	send(healthMetric, prometheus.GaugeValue, float64(g.list.GetHealthScore()))
	c.mu.Lock()
	defer c.mu.Unlock()
	for reason, n := range c.refused {
		send(refusedMetric, prometheus.CounterValue, float64(n), reason)
	}
	for by, n := range c.joins {
		send(joinsMetric, prometheus.CounterValue, float64(n), by[0], by[1])
	}
}

// eventCounts returns how often each event has occurred.
func (m *members) eventCounts() map[string]uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.events)
}
