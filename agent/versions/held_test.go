package versions_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/plan"
	"rekindle/agent/versions"
	"rekindle/operator/directory/offline"
	"rekindle/roles"
)

// planWith returns a master's plan with more lines of configuration.
func planWith(t *testing.T, more string) *plan.Plan {
	t.Helper()
	const base = "cluster: prod\nstore: s3://bucket/prod\njoin: {iamRoles: [x]}\n" +
		"kubernetes: {version: 1.37.2}\nnetwork: {mode: overlay}\n"
	cfg, problems := config.Load(config.Layer{Name: "base", Data: []byte(base)},
		config.Layer{Name: "more", Data: []byte(more)})
	if err := problems.Err(); err != nil {
		t.Fatal(err)
	}
	role, err := roles.Load(roles.Builtin(), nil, "master")
	if err != nil {
		t.Fatal(err)
	}

	want, err := plan.Make(plan.Input{Config: *cfg, Role: role, Facts: offline.Example()})
	if err != nil {
		t.Fatal(err)
	}
	return want
}

// appended returns a patch that adds words to a component's command.
func appended(component string, words ...string) string {
	text := "patches:\n- path: /etc/kubernetes/manifests/" + component + ".yaml\n  patch:\n"
	for _, word := range words {
		text += "  - {op: add, path: /spec/containers/0/command/-, value: '" + word + "'}\n"
	}
	return text
}

func TestNoFlagPatchOrFileChangesWhatPodsHold(t *testing.T) {
	const manager = "kubernetes: {controllerManager: {extraArgs: "
	const corefile = "patches: [{path: /etc/rekindle/addons/coredns/config.yaml, patch: {data: " +
		"{Corefile: \".:53 {\\n  kubernetes other.local in-addr.arpa {\\n  }\\n}\\n\"}}}]"
	runs := planWith(t, "")
	held := versions.Held{}.With("i-1", runs, nil)

	for change, refusal := range map[string]string{
		manager + "{node-cidr-mask-size: 23}}}":                                         "mask-size 23",
		manager + "{node-cidr-mask-size-ipv4: 25}}}":                                    "mask-size 25",
		manager + "{cluster-cidr: 10.0.0.0/16}}}":                                       "--cluster-cidr",
		appended("kube-controller-manager", "--node_cidr_mask_size", "23"):              "mask-size 23",
		appended("kube-apiserver", "--service-cluster-ip-range=10.32.0.0/16"):           "existing Services",
		appended("kube-apiserver", "--etcd-prefix=/other"):                              "below /registry",
		"kubelet: {config: {clusterDomain: other.local}}":                               "clusterDomain other",
		"kubelet: {extraArgs: {cluster-domain: other.local}}":                           "clusterDomain other",
		"patches: [{path: /var/lib/kubelet/config.yaml, patch: {clusterDomain: null}}]": "clusterDomain",
		corefile: "Corefile",

		manager + "{node-cidr-mask-size: 24}}}":               "",
		appended("kube-apiserver", "--etcd-prefix=registry/"): "",
	} {
		want := planWith(t, change)
		objections := held.Refused(runs, want)
		refused, err := held.Restrict(want, "i-1", nil)
		if err != nil {
			t.Fatalf("%s: %v", change, err)
		}

		for _, got := range [][]error{objections, refused} {
			isRight := len(got) == 1 && strings.Contains(got[0].Error(), refusal)
			if refusal == "" && len(got) > 0 || refusal != "" && !isRight {
				t.Errorf("%s: got %v, want the refusal %q", change, got, refusal)
			}
		}
		if got := want.Holds(); !maps.EqualFunc(got, runs.Holds(), slices.Equal) {
			t.Errorf("%s: got %v, want %v", change, got, runs.Holds())
		}
		if errs := plan.Check(want); len(errs) > 0 {
			t.Errorf("%s: the corrected plan is invalid: %v", change, errs)
		}
	}
}

func TestAManifestThatCannotBeCorrectedIsNotApplied(t *testing.T) {
	held := versions.Held{}.With("i-1", planWith(t, ""), nil)
	for _, change := range []string{
		"files: [{path: /etc/kubernetes/manifests/kube-apiserver.yaml, from: 's3://bucket/own.yaml'}]",
		"patches: [{path: /etc/kubernetes/manifests/kube-controller-manager.yaml, patch: [{op: replace, " +
			"path: /spec/containers/0/command, value: [sh, -c, 'exec kube-controller-manager " +
			"--allocate-node-cidrs --cluster-cidr=100.96.0.0/11 --node-cidr-mask-size=23']}]}]",
	} {
		if _, err := held.Restrict(planWith(t, change), "i-1", nil); err == nil {
			t.Errorf("%s: got no error", change)
		}
		if _, err := (versions.Held{}).Restrict(planWith(t, change), "i-1", nil); err != nil {
			t.Errorf("%s: got %v, want a cluster that has always had it to go on", change, err)
		}
	}
}

func TestPublisherComparesWithTheRecordOnlyToExcuse(t *testing.T) {
	plain := planWith(t, "")
	other := planWith(t, "kubernetes: {controllerManager: {extraArgs: {node-cidr-mask-size: 23}}}")
	for name, c := range map[string]struct {
		held         versions.Held
		newest, next *plan.Plan
		want         int
	}{
		"a cluster of 0.2.0":         {newest: plain, next: other, want: 1},
		"a forced change is removed": {held: versions.Held{}.With("i-1", plain, nil), newest: other, next: plain},
		"user-data has the mask":     {held: versions.Held{}.With("i-1", other, nil), newest: plain, next: plain},
	} {
		if got := c.held.Refused(c.newest, c.next); len(got) != c.want {
			t.Errorf("%s: got %v, want %d refusals", name, got, c.want)
		}
	}
}
