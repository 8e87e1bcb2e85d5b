package metrics_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"rekindle/agent/status/metrics"
	"rekindle/internal/doctest"
)

// sources lists the files that define metrics, each with its name prefix and minimum metric count.
var sources = []struct {
	file, prefix string
	fewest       int
}{
	{"metrics.go", "", 14},
	{"etcd.go", "etcd_", 25},
	{"../../discovery/gossip/metrics.go", "gossip_", 6},
	{"../../discovery/route53/metrics.go", "route53_", 9},
	{"../../discovery/apiproxy/metrics.go", "apiproxy_", 7},
}

// Every metric in the source code appears in a scrape of a fully configured node, and so in the manual.
func TestFullScrapeHasEveryMetric(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := metrics.FullMetrics(t)
		register(t, node)
		_, body := metrics.Scrape(t, node, "/metrics")
		types := map[string]string{}
		for _, m := range regexp.MustCompile(`(?m)^# TYPE (\S+) (\S+)$`).FindAllStringSubmatch(body, -1) {
			types[m[1]] = m[2]
		}
		for _, source := range sources {
			names := metricsOf(t, source.file, source.prefix)
			if len(names) < source.fewest {
				t.Fatalf("only %d metrics in %s: %v", len(names), source.file, names)
			}
			for _, name := range names {
				if types[name] == "" {
					t.Errorf("%s is in %s and in no scrape: give the full status what it tells", name, source.file)
				}
			}
		}
	})
}

// metricsOf returns the metric names in a source file.
func metricsOf(t *testing.T, file, prefix string) (names []string) {
	t.Helper()
	source, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?:gauge\(|metric\(|counter\(|named\(|Name: )"(rekindle_)?([a-z0-9_]*[a-z0-9])"`).FindAllStringSubmatch(string(source), -1) {
		if m[1] == "" {
			m[2] = prefix + m[2]
		}
		names = append(names, "rekindle_"+m[2])
	}
	return names
}

// labelsOf returns a metric's label names in a scrape, except a histogram's "le".
func labelsOf(body, name string) (labels []string) {
	series := regexp.MustCompile(`(?m)^` + name + `(?:_bucket)?\{(.*)\} `).FindStringSubmatch(body)
	if series == nil {
		return nil
	}
	for _, m := range regexp.MustCompile(`([a-z]+)="`).FindAllStringSubmatch(series[1], -1) {
		if m[1] != "le" {
			labels = append(labels, m[1])
		}
	}
	slices.Sort(labels)
	return labels
}

// Every metric and label value in the discovery alert rules is exported from the start. A rule with a typo would never fire.
func TestAlertsAskForWhatThereIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := metrics.FullMetrics(t)
		register(t, node)
		_, body := metrics.Scrape(t, node, "/metrics")
		asked := regexp.MustCompile(`(rekindle_(?:discovery|gossip|apiproxy|route53)_[a-z_]+)(?:\{([a-z]+)=~?"([^"]+)"\})?`).
			FindAllStringSubmatch(doctest.Read(t, "alerts.yaml"), -1)
		if len(asked) < 10 {
			t.Fatalf("only %d metrics of discovery are asked for", len(asked))
		}
		for _, m := range asked {
			for value := range strings.SplitSeq(m[3], "|") {
				series := `(?m)^` + m[1] + `[ {]`
				if value != "" {
					series += `(?:.*,)?` + m[2] + `="` + value + `"`
				}
				if !regexp.MustCompile(series).MatchString(body) {
					t.Errorf("docs/alerts.yaml asks for %s, and there is none in a scrape", m[0])
				}
			}
		}
	})
}
