package metrics_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"sigs.k8s.io/yaml"

	"rekindle/agent/status/metrics"
	"rekindle/internal/doctest"
)

// sections sorts the metrics by the word after "rekindle_". The first section has all others.
var sections = []section{
	{"The node", nil},
	{"Certificates", []string{"authority", "certificate"}},
	{"Joins, on masters", []string{"join"}},
	{"Roll-outs, on masters and etcd nodes", []string{"rollout"}},
	{"The store, on the leading master", []string{"store"}},
	{"etcd, on nodes with a member", []string{"etcd"}},
	{"Discovery", []string{"discovery", "gossip"}},
	{"The API proxy", []string{"apiproxy"}},
	{"Route 53, on masters", []string{"route53"}},
}

type section struct {
	title string
	words []string
}

func TestReferenceOfMetrics(t *testing.T) {
	var body string
	synctest.Test(t, func(t *testing.T) {
		node := metrics.FullMetrics(t)
		register(t, node)
		_, body = metrics.Scrape(t, node, "/metrics")
	})

	rows := make([]doctest.Table, len(sections))
	for _, m := range regexp.MustCompile(`(?m)^# HELP (\S+) (.*)\n# TYPE \S+ (\S+)$`).FindAllStringSubmatch(body, -1) {
		name, help, kind := m[1], m[2], m[3]
		at := slices.IndexFunc(sections, func(s section) bool { return slices.Contains(s.words, strings.Split(name, "_")[1]) })
		rows[max(at, 0)].Add("`"+name+"`", kind, doctest.CodeList(labelsOf(body, name)), doctest.Markdown(help))
	}

	var text strings.Builder
	for i, s := range sections {
		table := append(doctest.Table{{"metric", "type", "labels", "meaning"}}, rows[i]...)
		fmt.Fprintf(&text, "## %s\n\n%s\n", s.title, &table)
	}
	doctest.Generated(t, "reference/metrics.md", "agent/status/metrics", text.String(), *metrics.Update)
}

func TestReferenceOfAlerts(t *testing.T) {
	type rule struct {
		Alert               string
		Labels, Annotations map[string]string
	}
	var file struct{ Groups []struct{ Rules []rule } }
	if err := yaml.Unmarshal([]byte(doctest.Read(t, "alerts.yaml")), &file); err != nil {
		t.Fatal(err)
	}

	runbooks := doctest.Read(t, "guides/runbooks.md")
	table := doctest.Table{{"alert", "severity", "what happened", "what to do"}}
	for _, group := range file.Groups {
		for _, r := range group.Rules {
			happened, remedy, found := strings.Cut(doctest.Markdown(r.Annotations["description"]), ". What to do: ")
			if !found {
				t.Errorf(`the description of %s lacks ". What to do: "`, r.Alert)
			}
			_, runbook, _ := strings.Cut(r.Annotations["runbook_url"], "/doc/rekindle/")
			if r.Annotations["instance_id"] == "" || !strings.Contains(runbooks, "`"+r.Alert+"`") {
				t.Errorf("%s lacks instance_id, or docs/guides/runbooks.md does not name it", r.Alert)
			}
			table.Add("[`"+r.Alert+"`](../"+runbook+")", r.Labels["severity"], happened, strings.TrimSuffix(remedy, "."))
		}
	}
	doctest.Generated(t, "reference/metrics.md", "docs/alerts.yaml", table.String(), *metrics.Update)
}
