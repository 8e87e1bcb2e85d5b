//go:build kubernetes

package main

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"rekindle/test/machine/kubernetes/cluster"
)

// scenario is a set of tests that share their programs and their image. `make test-NAME` runs it.
type scenario struct {
	name    string
	tests   string // separated by spaces
	cluster func(*cluster.Options)
	gate    bool // otherwise only the release tier runs it
}

var scenarios = []scenario{
	{name: "kubernetes", tests: "TestKubernetes TestThreeMasters", cluster: withCloudController, gate: true},
	{name: "air-gap", tests: "TestAirGap", cluster: plain},
	{name: "authority", tests: "TestAuthority", cluster: plain},
	{name: "charts", tests: "TestCharts", cluster: withCloudController},
	{name: "ecosystem", tests: "TestEcosystem", cluster: withAddons}, // a tier of its own
	{name: "encryption", tests: "TestEncryption", cluster: plain},
	{name: "failover", tests: "TestFailover", cluster: plain},
	{name: "from-release", tests: "TestFromRelease", cluster: ofLastRelease},
	{name: "heal", tests: "TestHeal", cluster: plain},
	{name: "history", tests: "TestHistory", cluster: plain},
	{name: "mistakes", tests: "TestOnlyMasterGoesBack TestAsWritten", cluster: plain},
	{name: "move", tests: "TestMoveIn TestMoveBack", cluster: ofKubeadm},
	{name: "planned", tests: "TestPlannedWork", cluster: plain},
	{name: "proxy", tests: "TestProxy", cluster: plain},
	{name: "publications-real", cluster: plain,
		tests: "TestPublications TestFirstPublication TestMastersThatCannotStartPods TestProbeOnAFullNode"},
	{name: "refresh", tests: "TestRefresh", cluster: withCloudController},
	{name: "rollback", tests: "TestRollback", cluster: plain},
	{name: "sick", tests: "TestSick", cluster: plain},
	{name: "storm-real", tests: "TestStorm", cluster: forStorm}, // `make storm` runs it
	{name: "taken-back", tests: "TestFilesAreTakenBack TestRefusedAddon TestNewIssuer", cluster: plain},
	{name: "upgrade", tests: "TestUpgrade", cluster: toUpgrade},
	{name: "way-back", tests: "TestWayBack", cluster: toUpgrade},
}

func plain(o *cluster.Options) { o.CloudController, o.Registry = false, false }

func withCloudController(o *cluster.Options) { o.CloudController, o.Registry = true, true }

func ofKubeadm(o *cluster.Options) {
	plain(o)
	o.Kubeadm, o.Name, o.APIPort = true, movedCluster, 443
}

func forStorm(o *cluster.Options) {
	plain(o)
	if storming.MayHave("upgrade") {
		o.Next, o.Versions.Kubernetes = o.Versions, "1.36.8"
	}
}

func toUpgrade(o *cluster.Options) {
	plain(o)
	o.Next = o.Versions
	o.Next.Etcd = *toEtcd
	o.Versions.Kubernetes, o.Versions.Etcd = *from, *fromEtcd
}

var scenarioName = flag.String("scenario", "kubernetes", "the row of scenarios_test.go to run; -run can narrow it")

// TestMain builds the programs and the image, and runs a scenario's tests in their own PID, mount and network namespaces.
func TestMain(m *testing.M) {
	flag.Parse()
	s, err := chooseScenario()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	os.Exit(given.Main(m.Run, &options, s.cluster))
}

// chooseScenario returns the scenario of the command line, and makes the tests of the others skip.
func chooseScenario() (scenario, error) {
	if storming.Out != "" {
		*scenarioName = "storm-real"
	}

	var chosen scenario
	var names, skipped []string
	for _, s := range scenarios {
		names = append(names, s.name)
		if s.name == *scenarioName {
			chosen = s
		} else {
			skipped = append(skipped, strings.Fields(s.tests)...)
		}
	}
	if chosen.name == "" {
		return chosen, fmt.Errorf("there is no scenario %q: choose among %s", *scenarioName, strings.Join(names, ", "))
	}
	return chosen, flag.Set("test.skip", "^("+strings.Join(skipped, "|")+")$")
}

// TestScenarios runs with each of them. A test that the table lacks would do so too.
func TestScenarios(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(options.Module, "../Makefile"))
	files, _ := filepath.Glob(filepath.Join(options.Module, "machine/kubernetes/*_test.go")) // the pattern is valid
	if err != nil || len(files) == 0 {
		t.Fatalf("got %d files, and %v", len(files), err)
	}

	listed := []string{"TestMain", "TestScenarios"}
	gate := strings.Fields(string(regexp.MustCompile(`(?m)^GATE +:=.*`).Find(makefile)))
	for _, s := range scenarios {
		listed = append(listed, strings.Fields(s.tests)...)
		if got := slices.Contains(gate, "test-"+s.name); got != s.gate {
			t.Errorf("the Makefile's gate has test-%s: got %t, want %t", s.name, got, s.gate)
		}
	}

	var found []string
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(`)
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range declaration.FindAllStringSubmatch(string(text), -1) {
			found = append(found, m[1])
		}
	}
	slices.Sort(found)
	slices.Sort(listed)
	if !slices.Equal(found, listed) {
		t.Errorf("got the tests %v, but the table has %v", found, listed)
	}
}
