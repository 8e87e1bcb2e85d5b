package route53

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	availableMetric = metric("available", "1 while Route 53 answers and takes writes, 0 otherwise.")
	stateMetric     = metric("state", "1 for the state that Route 53 is in, 0 for the others: unknown, ready, missing, unfit, denied, throttled,"+
		" silent or failing.", "state")
	foreignMetric = metric("foreign_records", "Names of the cluster whose DNS records belong to somebody else.")
	heldMetric    = metric("held_addresses", "Addresses that stay because less than a majority of the masters is seen.")
	readMetric    = metric("last_read_timestamp_seconds", "When the DNS records were last read.")
	writtenMetric = metric("last_write_timestamp_seconds", "When this master last wrote DNS records.")
)

func metric(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("rekindle_route53_"+name, help, labels, nil)
}

// metrics are the counters.
type metrics struct {
	requests          *prometheus.CounterVec // by action and outcome
	writes, conflicts prometheus.Counter
}

func newMetrics() *metrics {
	named := func(name, help string) prometheus.CounterOpts {
		return prometheus.CounterOpts{Name: "rekindle_route53_" + name, Help: help}
	}
	return &metrics{
		requests:  prometheus.NewCounterVec(named("requests_total", "Requests to Route 53, by outcome: ok, conflict or a state."), []string{"action", "outcome"}),
		writes:    prometheus.NewCounter(named("writes_total", "Batches that Route 53 applied.")),
		conflicts: prometheus.NewCounter(named("conflicts_total", "Batches that are retried because another master wrote first.")),
	}
}

// count counts a request. Its outcome is "ok", "conflict" or the error's State.
func (m *metrics) count(action string, err error) {
	outcome := string(stateOf(err))
	switch {
	case err == nil:
		outcome = "ok"
	case conflicting(err):
		outcome = "conflict"
	}
	m.requests.WithLabelValues(action, outcome).Inc()
}

// Describe is part of prometheus.Collector.
func (r *Reconciler) Describe(descriptions chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		availableMetric, stateMetric, foreignMetric, heldMetric, readMetric, writtenMetric, r.metrics.writes.Desc(), r.metrics.conflicts.Desc(),
	} {
		descriptions <- d
	}
	r.metrics.requests.Describe(descriptions)
}

// Collect is part of prometheus.Collector.
func (r *Reconciler) Collect(out chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	s := r.Status()
	truth := map[bool]float64{true: 1}
	gauge(availableMetric, truth[s.State == Ready])
	for _, state := range []State{Unknown, Ready, Missing, Unfit, Denied, Throttled, Silent, Failing} {
		gauge(stateMetric, truth[s.State == state], string(state))
	}
	gauge(foreignMetric, float64(len(s.Foreign)))
	gauge(heldMetric, float64(len(s.Held)))
	for d, t := range map[*prometheus.Desc]time.Time{readMetric: s.LastRead, writtenMetric: s.LastWrite} {
		if !t.IsZero() {
			gauge(d, float64(t.Unix()))
		}
	}
	out <- r.metrics.writes
	out <- r.metrics.conflicts
	r.metrics.requests.Collect(out)
}
