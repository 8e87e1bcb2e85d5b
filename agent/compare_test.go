package agent

import (
	"log/slog"
	"strings"
	"testing"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/versions"
	"rekindle/operator/directory/offline"
	"rekindle/roles"
)

// planned returns a node of a role, whose cluster.yaml has more lines.
func planned(t *testing.T, role, more string) *node.Node {
	t.Helper()
	base := "cluster: prod\nstore: s3://bucket/prod\njoin: {iamRoles: [x]}\nkubernetes: {version: 1.37.2}\nnetwork: {mode: overlay}\n"
	cfg, problems := config.Load(config.Layer{Name: "base", Data: []byte(base)}, config.Layer{Name: "more", Data: []byte(more)})
	if err := problems.Err(); err != nil {
		t.Fatal(err)
	}

	n := &node.Node{Inputs: &node.Inputs{Facts: offline.Example()}}
	n.Facts.Tags.Role, n.Facts.Tags.Cluster = role, "prod"
	var err error
	if n.Config, err = node.ResolveConfig(*cfg, n.Facts); err != nil {
		t.Fatal(err)
	}
	if n.Role, err = roles.Load(roles.Builtin(), nil, role); err != nil {
		t.Fatal(err)
	}
	if n.Want, err = plan.Make(plan.Input{Config: n.Config, Role: n.Role, Facts: n.Facts}); err != nil {
		t.Fatal(err)
	}
	if len(n.Want.Etcd) > 0 {
		n.Runs = versions.Server{Etcd: n.Config.Etcd.Version}
	}
	return n
}

func idleAgent(t *testing.T) *Agent {
	t.Helper()
	return newAgent(Options{Root: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
}

// A publication needs a turn if it changes the plan or any settings, and restarts only the services that read them.
func TestWhatAPublicationChanges(t *testing.T) {
	for _, c := range []struct {
		role, more string
		plan       bool
		settings   string
	}{
		{role: "minion", more: "rollout: {wavePercent: 50}"},
		{role: "minion", more: "kubernetes: {apiServer: {extraArgs: {v: '4'}}}"},
		{role: "minion", more: "etcd: {backup: {interval: 5m}}"},
		{role: "minion", more: "kubernetes: {proxy: {extraArgs: {v: '4'}}}", plan: true},
		{role: "minion", more: "sysctls: {vm.swappiness: '1'}", plan: true},
		{role: "minion", more: "files: [{path: /etc/motd, content: x}]", plan: true},
		{role: "minion", more: "health: {mode: report}", settings: "health"},
		{role: "minion", more: "discovery: {gossip: {port: 4001}}", settings: "discovery, overlay"},
		{role: "minion", more: "kubernetes: {podCIDRs: [100.96.0.0/16]}", plan: true, settings: "discovery"},
		{role: "minion", more: "lifecycle: {drain: 7m}", settings: "lifecycle"},
		{role: "minion", more: "mirrors: ['dir:///mirror']", settings: "store"},
		{role: "minion", more: "timeouts: {join: 7m}", settings: "timeouts"},
		{role: "master", more: "kubernetes: {apiServer: {extraArgs: {v: '4'}}}", plan: true},
		{role: "master", more: "kubernetes: {apiServer: {extraArgs: {etcd-prefix: /other}}}", plan: true, settings: "controllers"},
		{role: "master", more: "etcd: {backup: {interval: 5m}}", settings: "etcd maintenance"},
		{role: "master", more: "join: {iamRoles: [other]}", settings: "join server"},
	} {
		was, next := planned(t, c.role, ""), planned(t, c.role, c.more)
		changesPlan, settings := !samePlan(was, next), strings.Join(idleAgent(t).changedSettings(was, next), ", ")
		if changesPlan != c.plan || settings != c.settings {
			t.Errorf("%s with %s: the plan changes: %t, and the settings of %q; want %t and %q", c.role, c.more, changesPlan, settings, c.plan, c.settings)
		}
	}
}

func TestAnotherIdentityRestartsTheAgent(t *testing.T) {
	a := idleAgent(t)
	a.supervised.Set(planned(t, "minion", ""), nil)
	for more, want := range map[string]bool{
		"discovery: {gossip: {port: 4001}}":              false,
		"store: s3://other/prod":                         true,
		"kubelet: {extraArgs: {register-node: 'false'}}": true,
	} {
		if got := a.needsRestart(planned(t, "minion", more)); got != want {
			t.Errorf("%s: the agent restarts: %t, want %t", more, got, want)
		}
	}
}

// A minion's plan keeps the old version until the masters have the new one. The publication is not taken meanwhile.
func TestADeferredVersionIsAChange(t *testing.T) {
	was, next := planned(t, "minion", ""), planned(t, "minion", "kubernetes: {version: 1.37.3}")
	next.Want = was.Want
	if samePlan(was, next) {
		t.Error("the node would take the publication at once, and change its kubelet later without a trial")
	}
}

func TestSummary(t *testing.T) {
	for want, changes := range map[string][]apply.Change{
		"the agent": nil,
		"/etc/motd": {{Kind: "file", Name: "/etc/motd"}},
		"kube-proxy.yaml, kubelet.service": {{Kind: "file", Name: "/etc/motd"}, {Kind: "unit", Name: "kubelet.service"},
			{Kind: "file", Name: "/etc/kubernetes/manifests/kube-proxy.yaml"}},
		"a, b, c, d, 2 more": {{Name: "a"}, {Name: "b"}, {Name: "c"}, {Name: "d"}, {Name: "e"}, {Name: "f"}},
	} {
		if got := summary(apply.Report{Changes: changes}, nil); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A resync works on a copy, so one that fails leaves the background loops their plan.
func TestACopyLeavesTheCurrentNodeAlone(t *testing.T) {
	a := idleAgent(t)
	a.makeCurrent(planned(t, "minion", ""))

	n := a.current().Copy()
	n.Want, n.Facts.Instance.ID, n.Config.Network.Mode = nil, "", "none"
	if now := a.current(); now.Want == nil || now.Facts.Instance.ID == "" || now.Config.Network.Mode != "overlay" {
		t.Errorf("the loops now have the plan %p, the instance %q and the mode %s", now.Want, now.Facts.Instance.ID, now.Config.Network.Mode)
	}
}
