package plan

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/config"
	"rekindle/agent/status/reasons"
)

// Errors from Make carry a reason that scripts can match.
func TestMakeReasons(t *testing.T) {
	in := readCase(t, "minion-aws")
	delete(in.Manifest, "runc/linux/amd64/runc")
	_, err := Make(in)
	if reason, hint := reasons.Of(err); reason != reasons.AssetMissing || hint == "" {
		t.Errorf("got reason %s, hint %q", reason, hint)
	}
	in = readCase(t, "minion-aws")
	in.Config.Kubernetes.Version = "2"
	_, err = Make(in)
	if reason, _ := reasons.Of(err); reason != reasons.PlanInvalid {
		t.Errorf("got reason %s", reason)
	}
	if _, ok := errors.AsType[interface {
		error
		Unwrap() []error
	}](err); !ok {
		t.Error("the mistakes cannot be taken apart")
	}
}

// A complete KubeletConfiguration is accepted as is, and a wrong kind is rejected.
func TestKubeletConfigWhole(t *testing.T) {
	in := readCase(t, "minion-aws")
	in.Config.Kubelet.Config = map[string]any{
		"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "podPidsLimit": 4096,
	}
	p, err := Make(in)
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(p.Files, func(f File) bool { return f.Path == "/etc/kubernetes/kubelet.conf.d/50-operator.conf" })
	want := "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\npodPidsLimit: 4096\n"
	if i < 0 || p.Files[i].Content != want {
		t.Errorf("%d: %q", i, p.Files[max(i, 0)].Content)
	}
	in.Config.Kubelet.Config["kind"] = "KubeProxyConfiguration"
	if _, err := Make(in); err == nil || !strings.Contains(err.Error(), "50-operator.conf") {
		t.Errorf("another kind passed: %v", err)
	}
}

// A kubelet refuses to start on a machine with swap, unless its configuration allows that.
func TestSwap(t *testing.T) {
	for _, swap := range []bool{false, true} {
		in := readCase(t, "minion-aws")
		in.Facts.Machine.Swap = swap
		p, err := Make(in)
		if err != nil {
			t.Fatal(err)
		}

		allowed := slices.ContainsFunc(p.Files, func(f File) bool { return strings.Contains(f.Content, "\nfailSwapOn: false") })
		if allowed != swap {
			t.Errorf("with swap %t, the kubelet allows swap: %t", swap, allowed)
		}
	}
}

// A kubelet refuses to start with a setting whose feature gate is unknown or disabled.
func TestRestartPause(t *testing.T) {
	flag := "NodeSwap=true,KubeletCrashLoopBackOffMax=false"
	for name, c := range map[string]struct {
		role string
		edit func(*config.Config)
		want bool
	}{
		"a master":               {"master-aws", func(*config.Config) {}, true},
		"a minion":               {"minion-aws", func(*config.Config) {}, false},
		"an older kubelet":       {"master-aws", func(c *config.Config) { c.Kubernetes.Version = "1.34.4" }, false},
		"no beta gates":          {"master-aws", func(c *config.Config) { c.Kubernetes.FeatureGates = map[string]bool{"AllBeta": false} }, false},
		"another gate":           {"master-aws", func(c *config.Config) { c.Kubernetes.FeatureGates = map[string]bool{"NodeSwap": false} }, true},
		"not the kubelet's gate": {"master-aws", func(c *config.Config) { c.Kubelet.ExtraArgs = map[string]*string{"feature-gates": &flag} }, false},
		"no gate in a kubelet file": {"master-aws", func(c *config.Config) {
			c.Kubelet.Config = map[string]any{"featureGates": map[string]any{"KubeletCrashLoopBackOffMax": false}}
		}, false},
	} {
		in := readCase(t, c.role)
		c.edit(&in.Config)
		text, err := NewAddons(in).Render(name+".tmpl", "{{ .Node.RestartPause }}")
		if err != nil || (text != "") != c.want {
			t.Errorf("%s: %q, %v", name, text, err)
		}
	}
}

// Without a manifest, the plan includes the required assets and omits the optional ones.
func TestManifestUnknown(t *testing.T) {
	in := readCase(t, "minion-aws")
	for _, in.Manifest = range []map[string]string{nil, {}} {
		p, err := Make(in)
		if err != nil {
			t.Fatal(err)
		}
		if len(p.Assets) != 4 || len(p.Warnings) != 1 || p.Assets[0].SHA256 != "" {
			t.Errorf("%d assets, warnings %q", len(p.Assets), p.Warnings)
		}
	}
}

// An etcd node has no kubelet, so neither cluster-wide static pods nor cgroup v1 keep it from booting.
func TestNoKubelet(t *testing.T) {
	in := readCase(t, "etcd-aws")
	in.Config.StaticPods = map[string]map[string]any{"x": {}}
	in.Facts.Machine.CgroupV2 = false
	p, err := Make(in)
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{"staticPods.x: left out: role etcd has no kubelet to run it"}; !slices.Equal(p.Warnings, want) {
		t.Errorf("%q", p.Warnings)
	}
}

// The kubelet refuses to run on cgroup v1 unless failCgroupV1 is false.
func TestCgroupV1(t *testing.T) {
	in := readCase(t, "master-aws")
	in.Config.Join.IAMRoles = []string{"minion"}
	in.Config.Kubernetes.Version, in.Manifest = "1.37.3", nil
	in.Facts.Machine.CgroupV2 = false
	for _, allowed := range []bool{false, true} {
		in.Config.Kubelet.Config = map[string]any{"failCgroupV1": !allowed}
		p, err := Make(in)
		if err != nil {
			t.Fatal(err)
		}
		if warned := strings.Contains(strings.Join(p.Warnings, "\n"), "cgroup v1"); warned == allowed {
			t.Errorf("failCgroupV1: %v: warnings %q", !allowed, p.Warnings)
		}
	}
}

// A misspelt flag causes a warning with a suggestion. A known flag causes none.
func TestUnknownFlags(t *testing.T) {
	val := "x"
	in := readCase(t, "master-aws")
	in.Config.Kubernetes.APIServer.ExtraArgs = map[string]*string{
		"oidc-issuer-ulr": &val, "oidc-client-id": &val, "audit-webhook-batch-max-size": &val, "ours": nil, "watch-cache-max-events": &val,
	}
	in.Config.Kubernetes.Proxy.ExtraArgs = map[string]*string{"frobnicate-the-thing": &val}
	in.Config.Join.IAMRoles = []string{"minion"}
	p, err := Make(in)
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"kube-apiserver extraArgs.oidc-issuer-ulr: no component of Kubernetes 1.34 to 1.38 has this flag, did you mean oidc-issuer-url?",
		"kube-apiserver extraArgs.watch-cache-max-events: this flag came with Kubernetes 1.38",
		"kube-proxy extraArgs.frobnicate-the-thing: no component of Kubernetes 1.34 to 1.38 has this flag",
	}
	if !slices.Equal(p.Warnings, want) {
		t.Errorf("%q", p.Warnings)
	}
}

// An apply that stopped or restarted the agent would never end.
func TestPlanHasOnlyTheFilesOfTheAgentsUnit(t *testing.T) {
	for _, state := range []string{"", Started, Enabled, Stopped} {
		in := readCase(t, "master-aws")
		in.Config.Units = []config.Unit{{Name: AgentUnit, State: state, DropIns: map[string]string{"10-nice.conf": "[Service]\nNice=1\n"}}}
		p, err := Make(in)
		if err != nil {
			t.Fatal(err)
		}

		hasUnit := slices.ContainsFunc(p.Units, func(u Unit) bool { return u.Name == AgentUnit })
		hasFile := slices.ContainsFunc(p.Files, func(f File) bool { return f.Path == unitsDir+"/rekindle.service.d/10-nice.conf" })
		warns := strings.Contains(strings.Join(p.Warnings, ""), "stays started")
		if hasUnit || !hasFile || warns != (state == Stopped) {
			t.Errorf("state %q: unit %t, drop-in %t, warning %t; want only the drop-in, and a warning if stopped", state, hasUnit, hasFile, warns)
		}
	}
}

// After an undo, a master keeps the tried minor under a configuration that lacks kubernetes.tryMinor.
func TestATriedMinorOutlivesItsSetting(t *testing.T) {
	in := readCase(t, "master-aws")
	in.Config.Kubernetes.Version = fmt.Sprintf("1.%d.0", config.NewestMinor+1)
	in.Manifest = nil
	p, err := Make(in)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(strings.Join(p.Warnings, "\n"), "this agent does not know Kubernetes") {
		t.Errorf("got the warnings %q, want one about the version", p.Warnings)
	}
}

// TestRolesUseKnownFlags: every flag that the built-in roles pass exists.
func TestRolesUseKnownFlags(t *testing.T) {
	known, seen := knownFlags(), 0
	flag := regexp.MustCompile(`(?m)(?:^|[ "])--([a-z][a-z0-9-]*)=`)
	for _, name := range cases(t) {
		p, err := Make(readCase(t, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range p.Files {
			if !strings.HasPrefix(f.Path, manifestsDir+"/kube-") && !strings.HasSuffix(f.Path, "/rekindle-flags.env") {
				continue
			}
			for _, m := range flag.FindAllStringSubmatch(f.Content, -1) {
				if seen++; !slices.Contains(known, m[1]) {
					t.Errorf("%s: %s: there is no flag %s", name, f.Path, m[1])
				}
			}
		}
	}
	if seen < 500 {
		t.Errorf("looked at %d flags only", seen)
	}
}

// Make is deterministic and does not modify its input.
func TestMakeIsPure(t *testing.T) {
	for _, name := range cases(t) {
		in := readCase(t, name)
		before, err := yaml.Dump(in)
		if err != nil {
			t.Fatal(err)
		}
		var prints [2]strings.Builder
		for i := range prints {
			p, err := Make(in)
			if err != nil {
				t.Fatal(err)
			}
			if err := Print(&prints[i], p); err != nil {
				t.Fatal(err)
			}
		}
		if prints[0].String() != prints[1].String() {
			t.Errorf("%s: two plans of one input differ", name)
		}
		after, err := yaml.Dump(in)
		if err != nil {
			t.Fatal(err)
		}
		if string(before) != string(after) {
			t.Errorf("%s: Make changed its input", name)
		}
	}
}

// TestRolesHaveCases: every role that a node can have is in some golden case.
func TestRolesHaveCases(t *testing.T) {
	entries, err := os.ReadDir("../../roles")
	if err != nil {
		t.Fatal(err)
	}
	used := map[string]bool{}
	for _, name := range cases(t) {
		in := readCase(t, name)
		used[in.Role.Name] = true
		for _, parent := range in.Role.Extends {
			used[parent] = true
		}
	}
	for _, e := range entries {
		if e.IsDir() && !used[e.Name()] {
			t.Errorf("role %s is in no case of testdata", e.Name())
		}
	}
}

// Another minor version of the kubelet restarts etcd's pod. The agent prepares for that only if the manifest changes.
func TestEtcdManifestFollowsTheKubeletsMinor(t *testing.T) {
	manifestWith := func(version string) string {
		_, files := masterWith(t, func(c *config.Config) { c.Kubernetes.Version, c.Etcd.Version = version, "3.6.17" })
		return files["/etc/kubernetes/manifests/etcd-main.yaml"]
	}

	before := manifestWith("1.36.7")
	if manifestWith("1.36.8") != before {
		t.Error("a patch release changes etcd's manifest")
	}
	if manifestWith("1.37.3") == before {
		t.Error("a minor upgrade leaves etcd's manifest as it is")
	}
}
