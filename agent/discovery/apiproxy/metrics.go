package apiproxy

import (
	"github.com/prometheus/client_golang/prometheus"
)

// Values of the reason label of rekindle_apiproxy_failures_total.
const (
	failAccept    = "accept"       // a client's connection could not be accepted
	failRefused   = "dial_refused" // by the backend
	failTimeout   = "dial_timeout"
	failDial      = "dial_other"
	failLocal     = "dial_local" // this machine has no descriptor, port or memory left
	failNoBackend = "no_backend" // no backend accepted the connection in time
	failLost      = "lost"       // the backend's side of a connection broke
	failDown      = "down"       // a connection was reset because its backend is down
)

// metrics holds the proxy's metrics. Per-backend series are derived from the proxy's state, so they disappear with the backend.
type metrics struct {
	proxy          *Proxy
	failures       *prometheus.CounterVec
	bytes          *prometheus.CounterVec
	sent, received prometheus.Counter
	drained        prometheus.Counter
	dial           prometheus.Histogram
}

var (
	openMetric  = metric("connections_open", "Open connections, by backend instance.", "backend")
	totalMetric = metric("connections_total", "Proxied connections, by backend instance.", "backend")
	stateMetric = metric("backend_state", "1 for the backend's current state, 0 for the others: up, unready, down or unknown.", "backend", "state")
)

func metric(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("rekindle_apiproxy_"+name, help, labels, nil)
}

func newMetrics(p *Proxy) *metrics {
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Name: "rekindle_apiproxy_" + name, Help: help}, labels)
	}
	m := &metrics{
		proxy: p,
		failures: counter("failures_total", "Failures: dial_refused, dial_timeout or dial_other at an API server; dial_local or accept on this "+
			"machine; no_backend if no API server took a client; lost or down if an open connection broke.", "reason"),
		bytes: counter("bytes_total", "Bytes that were forwarded: sent to backends, received from them.", "direction"),
		drained: prometheus.NewCounter(prometheus.CounterOpts{Name: "rekindle_apiproxy_drained_total",
			Help: "Connections that were closed to move them from a backend that leaves or is not ready."}),
		dial: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "rekindle_apiproxy_dial_seconds",
			Help: "How long backends took to accept a connection.", Buckets: []float64{.0005, .001, .0025, .005, .01, .025, .1, .25, 1, 2}}),
	}
	m.sent, m.received = m.bytes.WithLabelValues("sent"), m.bytes.WithLabelValues("received")
	for _, reason := range []string{
		failAccept, failRefused, failTimeout, failDial, failLocal, failNoBackend, failLost, failDown,
	} {
		m.failures.WithLabelValues(reason) // start at 0, so that the first failure shows as an increase
	}
	return m
}

func (m *metrics) failed(reason string) { m.failures.WithLabelValues(reason).Inc() }

// Describe implements prometheus.Collector.
func (m *metrics) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{openMetric, totalMetric, stateMetric} {
		to <- d
	}
	for _, c := range m.counted() {
		c.Describe(to)
	}
}

// Collect implements prometheus.Collector.
func (m *metrics) Collect(to chan<- prometheus.Metric) {
	for _, c := range m.counted() {
		c.Collect(to)
	}
	seen := map[string]bool{} // one series per instance, even if it is listed under two addresses
	for _, b := range m.proxy.Status().Backends {
		if seen[b.Instance] {
			continue
		}
		seen[b.Instance] = true
		to <- prometheus.MustNewConstMetric(openMetric, prometheus.GaugeValue, float64(b.Open), b.Instance)
		to <- prometheus.MustNewConstMetric(totalMetric, prometheus.CounterValue, float64(b.Total), b.Instance)
		for _, s := range []State{Unknown, Up, Unready, Down} {
			is := map[bool]float64{true: 1}[s == b.State]
			to <- prometheus.MustNewConstMetric(stateMetric, prometheus.GaugeValue, is, b.Instance, string(s))
		}
	}
}

func (m *metrics) counted() []prometheus.Collector {
	return []prometheus.Collector{m.failures, m.bytes, m.drained, m.dial}
}
