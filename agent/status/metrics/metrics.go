// Package metrics exports the node's status to Prometheus, and serves /metrics and /healthz.
//
// To add a metric, send it from Collect or one of its callees, and run `make golden`, which writes its help into the manual. A package
// with state of its own, such as apiproxy, registers its collectors with Registry instead.
package metrics

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// Metrics exports the agent's Prometheus metrics. Most are read from the recorder at every scrape; only values that nothing else tracks
// are counted here. Its methods are safe for concurrent use and do nothing on a nil Metrics.
type Metrics struct {
	recorder    Recorder
	joinReasons []string
	registry    *prometheus.Registry

	joinSeconds  prometheus.Histogram
	joinInFlight atomic.Pointer[func() int]
	renewals     *prometheus.CounterVec
}

// Recorder is the part of status.Recorder that Metrics uses.
type Recorder interface {
	Snapshot() *status.Status
	Joined(reason, instance string)
	SetWarnings(reason reasons.Reason, hint string, messages ...string)
	Resolve(reason reasons.Reason)
}

// The values of the label result of rekindle_certificate_renewals_total.
const (
	renewed    = "renewed"
	notRenewed = "failed"
)

// joinBuckets are in seconds. A join calls STS and EC2, and is queued when a thousand nodes join at once.
var joinBuckets = []float64{.01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30}

// New returns metrics backed by the recorder. joinReasons are the join server's response reasons. Each gets a series as soon as a
// master serves joins, so that the first refusal shows up as an increase from 0.
func New(recorder Recorder, joinReasons ...string) *Metrics {
	m := &Metrics{
		recorder:    recorder,
		joinReasons: joinReasons,
		registry:    prometheus.NewRegistry(),
		joinSeconds: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "rekindle_join_seconds",
			Help: "How long requests to the join server took, including their wait.", Buckets: joinBuckets}),
		renewals: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "rekindle_certificate_renewals_total",
			Help: "Attempts to renew a certificate, by their result: renewed or failed."}, []string{"result"}),
	}
	m.renewals.WithLabelValues(renewed)
	m.renewals.WithLabelValues(notRenewed)
	m.registry.MustRegister(m)
	return m
}

// Registry returns the registry for other packages' metrics, or nil if m is nil.
func (m *Metrics) Registry() prometheus.Registerer {
	if m == nil {
		return nil
	}
	return m.registry
}

// Joined counts an answered join request, here and in the recorder. instance is the ID that the caller claimed, if any.
func (m *Metrics) Joined(reason, instance string, took time.Duration) {
	if m == nil {
		return
	}
	m.joinSeconds.Observe(took.Seconds())
	m.recorder.Joined(reason, instance)
}

// JoinInFlight sets the function that returns the number of join requests in flight. It is called at every scrape.
func (m *Metrics) JoinInFlight(count func() int) {
	if m != nil && count != nil {
		m.joinInFlight.Store(&count)
	}
}

// Renewed counts successful and failed certificate renewals.
func (m *Metrics) Renewed(replaced, failed int) {
	if m == nil {
		return
	}
	m.renewals.WithLabelValues(renewed).Add(float64(replaced))
	m.renewals.WithLabelValues(notRenewed).Add(float64(failed))
}

// Describe implements prometheus.Collector. It sends nothing, because the set of metrics depends on the recorder's state.
func (m *Metrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m *Metrics) Collect(to chan<- prometheus.Metric) {
	s := m.recorder.Snapshot()
	out := metricSink{to: to, sent: map[string]bool{}, prefix: "rekindle_"}
	collectNode(out, s)
	for i := range s.Etcd {
		collectEtcd(out, &s.Etcd[i], s.Waits)
	}
	collectDiscovery(out, s.Discovery)
	collectRollout(out, s.Rollout)
	collectStoreCheck(out, s.StoreCheck)
	m.renewals.Collect(to)
	if s.Join == nil {
		return
	}
	m.joinSeconds.Collect(to)
	if count := m.joinInFlight.Load(); count != nil {
		out.gauge("join_in_flight", "Requests that the join server is currently handling, including those that wait.", (*count)())
	}
	requests := map[string]int{}
	for _, reason := range m.joinReasons {
		requests[reason] = 0
	}
	maps.Copy(requests, s.Join.Refused)
	requests[status.JoinGranted] = s.Join.Granted
	for reason, n := range requests {
		out.counter("join_requests_total", "Requests to the join server, by the reason of the answer. All but Granted are refusals.", n, "reason", reason)
	}
}

// collectNode sends the metrics common to all nodes. Label cardinality is low: paths, units and CAs come from one node's plan, and
// reasons are constants.
func collectNode(out metricSink, s *status.Status) {
	out.gauge("info", "The node's identity; always 1. Prometheus renames the label instance to exported_instance.", 1,
		"version", s.Agent.Version, "cluster", s.Identity.Cluster, "role", s.Identity.Role, "instance", s.Identity.Instance)
	for _, state := range []status.State{status.StateBooting, status.StateReady, status.StateDegraded, status.StateFailed} {
		out.gauge("state", "1 for the state that the node is in, 0 for the others.", s.State == state, "state", string(state))
	}
	out.gauge("reason", "The reason for the node's state; always 1.", 1, "reason", string(s.Reason))
	if !s.Boot.Ready.IsZero() {
		out.gauge("boot_seconds", "Time from the agent's start until the node was ready.", s.Boot.Seconds)
	}
	if !s.Apply.At.IsZero() {
		out.gauge("last_apply_timestamp_seconds", "When a plan was last applied, which happens every timeouts.resync.", s.Apply.At)
		out.gauge("apply_changes", "How many things the last apply changed.", s.Apply.Changes)
	}
	out.gauge("waits", "How many things the agent waits for.", len(s.Waits))
	warnings := map[reasons.Reason]int{}
	for _, warning := range s.Warnings {
		warnings[warning.Reason]++
	}
	for reason, n := range warnings {
		out.gauge("warnings", "How many warnings have this reason; absent if none has.", n, "reason", string(reason))
	}
	for _, check := range s.Health {
		if check.State != status.CheckUnknown {
			out.gauge("check_failed", "1 while the health check fails, 0 otherwise; absent while it is inconclusive.", check.State == status.CheckFailed, "check", check.Name)
		}
	}
	if len(s.Addons) > 0 {
		applied, failed := s.AddonObjects()
		for state, n := range map[string]int{status.AddonApplied: applied, status.AddonFailed: failed} {
			out.gauge("addon_objects", "On the master that applies add-ons: objects that are applied or failed. An unreadable file counts as one.", n, "state", state)
		}
	}
	for _, unit := range s.Units {
		out.gauge("unit_active", "1 while the unit is active, 0 otherwise, also if the plan stops it.", unit.State == "active" || unit.State == "reloading", "unit", unit.Name)
	}
	for _, c := range s.Certificates { // times are zero until it is issued
		out.gauge("certificate_expiry_timestamp_seconds", "When the certificate expires.", c.NotAfter, "path", c.Path)
		out.gauge("certificate_renew_timestamp_seconds", "When the certificate is due for renewal, after two thirds of its life.", c.RenewAfter, "path", c.Path)
	}
	for _, authority := range s.Authorities {
		out.gauge("authority_expiry_timestamp_seconds", "When the CA expires.", authority.NotAfter, "authority", authority.Name)
	}
}

// collectDiscovery sends the recorder's discovery metrics. Gossip, the API proxy and Route 53 export more from their own packages.
func collectDiscovery(out metricSink, d *status.Discovery) {
	if d == nil {
		return
	}
	out.gauge("discovery_mode", "How nodes are found: gossip, route53, seeds or static; always 1.", 1, "mode", d.Mode)
	out.gauge("discovery_nodes", "Known live nodes, including this one.", d.Nodes)
	out.gauge("discovery_masters", "Known live nodes with an API server.", d.Masters)
	out.gauge("discovery_last_change_timestamp_seconds", "When the known nodes last changed.", d.Since)
}

// collectRollout sends the node's publication and, on servers, each role's progress.
func collectRollout(out metricSink, r *status.Rollout) {
	if r == nil {
		return
	}
	out.gauge("publication_serial", "The serial of the publication that the node runs; 0 if it has none.", r.Serial)
	out.gauge("publication_behind", "1 while the node does not run the newest publication, 0 otherwise.", r.Newest != "")

	for _, role := range r.Roles {
		out.gauge("rollout_state", "The role's state; always 1, and only the current state is reported.", 1, "role", role.Role, "state", role.State)
		out.gauge("rollout_nodes_done", "Nodes of the role that run the newest publication.", role.Done, "role", role.Role)
		out.gauge("rollout_nodes_waiting", "Nodes of the role that do not run the newest publication.", role.Waiting, "role", role.Role)
		out.gauge("rollout_progress_timestamp_seconds", "When the role last made progress.", role.Since, "role", role.Role)
	}
}
