//go:build kubernetes

package main

import (
	_ "embed"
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

//go:embed scenarios.txt
var scenarioTable string

// scenario is a row of scenarios.txt.
type scenario struct {
	name, cluster string
	tests         []string
}

func scenarios() (all []scenario) {
	for _, row := range regexp.MustCompile(`(?m)^([a-z]\S*) +\S+ +\S+ +(\S+) +(.*)`).FindAllStringSubmatch(scenarioTable, -1) {
		all = append(all, scenario{name: row[1], cluster: row[2], tests: strings.Fields(row[3])})
	}
	return all
}

// clusters says what is built and baked for each kind of cluster in scenarios.txt.
var clusters = map[string]func(*cluster.Options){
	"add-ons":          withAddons,
	"cloud-controller": withCloudController,
	"kubeadm":          ofKubeadm,
	"last-release":     ofLastRelease,
	"newer-agent":      withNewerAgent,
	"plain":            plain,
	"storm":            forStorm,
	"to-downgrade":     toDowngrade,
	"to-upgrade":       toUpgrade,
}

func plain(o *cluster.Options) { o.CloudController, o.Registry = false, false }

func withCloudController(o *cluster.Options) { o.CloudController, o.Registry = true, true }

func withNewerAgent(o *cluster.Options) {
	plain(o)
	o.Newer = newerAgent
}

func ofKubeadm(o *cluster.Options) {
	plain(o)
	forKubeadm(o)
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

func toDowngrade(o *cluster.Options) {
	toUpgrade(o)
	o.Suite = *sampleBudget > 0
}

var scenarioName = flag.String("scenario", "kubernetes", "the row of scenarios.txt to run; -run can narrow it")

// TestMain builds the programs and the image, and runs a scenario's tests in their own PID, mount and network namespaces.
func TestMain(m *testing.M) {
	flag.Parse()
	s, err := chooseScenario()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	os.Exit(given.Main(m.Run, &options, clusters[s.cluster]))
}

// chooseScenario returns the scenario of the command line, and makes the tests of the others skip.
func chooseScenario() (scenario, error) {
	if storming.Out != "" {
		*scenarioName = "storm-real"
	}

	var chosen scenario
	var names, skipped []string
	for _, s := range scenarios() {
		names = append(names, s.name)
		if s.name == *scenarioName {
			chosen = s
		} else {
			skipped = append(skipped, s.tests...)
		}
	}
	if chosen.name == "" {
		return chosen, fmt.Errorf("there is no scenario %q: choose among %s", *scenarioName, strings.Join(names, ", "))
	}
	if clusters[chosen.cluster] == nil {
		return chosen, fmt.Errorf("scenarios.txt: there is no cluster %q: scenarios_test.go lists them", chosen.cluster)
	}
	return chosen, flag.Set("test.skip", "^("+strings.Join(skipped, "|")+")$")
}

// TestScenarios runs with each of them. A test that the table lacks would do so too.
func TestScenarios(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join(options.Module, "machine/kubernetes/*_test.go")) // the pattern is valid
	listed := []string{"TestMain", "TestScenarios"}
	for _, s := range scenarios() {
		listed = append(listed, s.tests...)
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
