package metrics_test

import (
	"fmt"
	"regexp"
	"testing"
	"testing/synctest"

	"rekindle/agent/status/metrics"
	"rekindle/internal/released"
)

// The metrics of every release are still in a scrape, with the same type and labels. An added label
// fails too, because it breaks queries that match series by their labels.
func TestReleasedMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := metrics.FullMetrics(t)
		register(t, node)
		_, body := metrics.Scrape(t, node, "/metrics")

		var have []string
		types := regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`)
		for _, m := range types.FindAllStringSubmatch(body, -1) {
			have = append(have, fmt.Sprintf("%s %s %s", m[1], m[2], labelsOf(body, m[1])))
		}
		released.Check(t, "metric", have)
	})
}
