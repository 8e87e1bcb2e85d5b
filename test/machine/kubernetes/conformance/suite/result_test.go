package suite

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	report, err := os.ReadFile("testdata/report.json")
	if err != nil {
		t.Fatal(err)
	}
	found, err := parse(report)
	if err != nil {
		t.Fatal(err)
	}
	var printed strings.Builder
	found.Print(&printed)
	want := `FAILED [sig-node] Pods should be updated [Conformance]
       Timed out after 300.000s. (after 5m1s)
passed at the second try: [sig-node] Pods should get a host IP [Conformance]
cut off by the end of the time, after 7s: [sig-node] Pods should be deleted [Conformance]
cut off by the end of the time, after 12s: [sig-apps] Job should run [Conformance]
skipped 1: not in this sample
2 passed, 1 failed, 3 skipped
`
	if printed.String() != want {
		t.Errorf("printed\n%swant\n%s", &printed, want)
	}
}

func TestParseRefuses(t *testing.T) {
	for name, c := range map[string]struct{ report, want string }{
		"half a report":  {`[{"SpecReports": [`, "report: unexpected end"},
		"no test":        {`[{"SpecReports": []}]`, "no conformance test"},
		"a failed setup": {`[{"SpecReports": [{"LeafNodeType": "SynchronizedBeforeSuite", "State": "failed", "Failure": {"Message": "no node\nat e2e.go"}}]}]`, "SynchronizedBeforeSuite: no node"},
	} {
		if _, err := parse([]byte(c.report)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestArguments(t *testing.T) {
	s := Suite{Programs: "/p", Kubeconfig: "/k", Out: "/o", Procs: 4, Seed: 7, Focus: "Pods", Budget: 10 * time.Minute}
	sample := s.arguments()
	s.Budget = 0
	whole := s.arguments()
	for _, c := range []struct {
		args []string
		want string
	}{
		{sample, "--seed=7"},
		{sample, "--focus=Pods"},
		{sample, "--timeout=10m0s"},
		{sample, "--label-filter=Conformance && !Serial && !Slow && !Disruptive"},
		{whole, "--timeout=6h0m0s"},
		{whole, "--label-filter=Conformance"},
	} {
		if split := slices.Index(c.args, "--"); !slices.Contains(c.args[:split], c.want) {
			t.Errorf("%q is not in %q", c.want, c.args)
		}
	}
}

func TestExceptions(t *testing.T) {
	for _, e := range exceptions {
		if _, err := regexp.Compile(e.test); err != nil || e.reason == "" {
			t.Errorf("%q, %q: %v", e.test, e.reason, err)
		}
	}
}
