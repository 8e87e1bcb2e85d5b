package metrics

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// metricSink sends the values of one scrape. It keeps only the first of any duplicates, which would fail the whole scrape.
type metricSink struct {
	to     chan<- prometheus.Metric
	sent   map[string]bool
	prefix string   // prepended to every name
	labels []string // added to every metric
}

// gauge sends a gauge. value is a number, a bool (1 or 0) or a time (Unix seconds); a zero time is unknown and skipped. labels alternate
// between names and values.
func (s metricSink) gauge(name, help string, value any, labels ...string) {
	s.send(prometheus.GaugeValue, name, help, value, labels)
}

// counter is like gauge, but sends a counter.
func (s metricSink) counter(name, help string, value any, labels ...string) {
	s.send(prometheus.CounterValue, name, help, value, labels)
}

func (s metricSink) send(kind prometheus.ValueType, name, help string, value any, labels []string) {
	var number float64
	switch value := value.(type) {
	case int:
		number = float64(value)
	case int64:
		number = float64(value)
	case float64:
		number = value
	case bool:
		if value {
			number = 1
		}
	case time.Time:
		if value.IsZero() {
			return
		}
		number = float64(value.UnixMilli()) / 1000
	}
	with := prometheus.Labels{}
	for pair := range slices.Chunk(slices.Concat(s.labels, labels), 2) {
		with[pair[0]] = strings.ToValidUTF8(pair[1], "?") // MustNewConstMetric panics on anything else
	}
	desc := prometheus.NewDesc(s.prefix+name, help, nil, with)
	if key := desc.String(); !s.sent[key] {
		s.sent[key] = true
		s.to <- prometheus.MustNewConstMetric(desc, kind, number)
	}
}
