package agent

import (
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/machine"
	"rekindle/agent/node/nodetest"
	"rekindle/internal/human"
)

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
		was, next := nodetest.Planned(t, c.role, ""), nodetest.Planned(t, c.role, c.more)
		changesPlan, settings := !machine.SamePlan(was, next), strings.Join(idleAgent(t).services.ChangedSettings(was, next), ", ")
		if changesPlan != c.plan || settings != c.settings {
			t.Errorf("%s with %s: the plan changes: %t, and the settings of %q; want %t and %q", c.role, c.more, changesPlan, settings, c.plan, c.settings)
		}
	}
}

// notTheAgents are the settings that reach a node through its plan alone, or that do not change a node.
var notTheAgents = strings.Fields(`
	Environment Hardening Role Pool Kubelet Containerd Rollout Images.Extra Images.Skip Env Files Patches StaticPods Units Sysctls Modules
	Kubernetes.Version Kubernetes.NodeVersion Kubernetes.ServiceCIDRs Kubernetes.ClusterDNS Kubernetes.ClusterDomain Kubernetes.ServiceAccountIssuers
	Kubernetes.ImageRepository Kubernetes.FeatureGates Kubernetes.AdmissionPlugins Kubernetes.DNS Kubernetes.TryMinor Kubernetes.RevokedIssuers
	Kubernetes.APIServer Kubernetes.ControllerManager Kubernetes.Scheduler Kubernetes.Proxy`)

// A setting that no service and no apply names would be taken without a turn, or not at all.
func TestEverySettingNeedsATurn(t *testing.T) {
	a, was := idleAgent(t), nodetest.Planned(t, "master", "images: {onDemand: true}\naudit: {upload: true}")
	next := was.Copy()

	var visit func(name string, v reflect.Value)
	visit = func(name string, v reflect.Value) {
		if slices.Contains(notTheAgents, name) || !v.CanSet() {
			return
		}
		if v.Kind() == reflect.Struct {
			for field, value := range v.Fields() {
				visit(human.Join(".", name, field.Name), value)
			}
			return
		}

		alter(t, v)
		if len(a.services.ChangedSettings(was, next)) == 0 {
			t.Errorf("%s needs no turn: add it to the settings of its service, to applySettings, or to notTheAgents", name)
		}
		next.Config = was.Config
	}
	visit("", reflect.ValueOf(&next.Config).Elem())
}

// alter gives v another value, and leaves what it refers to alone.
func alter(t *testing.T, v reflect.Value) {
	t.Helper()
	switch {
	case !v.IsZero():
		v.SetZero()
	case v.CanInt():
		v.SetInt(1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("other")
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case v.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	default:
		t.Fatalf("cannot alter a %s", v.Type())
	}
}

// Resyncs have no turns, so a restart there would hit all nodes at once.
func TestNewFactsRestartNoService(t *testing.T) {
	for _, role := range []string{"master", "minion", "etcd"} {
		was, next := nodetest.Planned(t, role, ""), nodetest.Planned(t, role, "")
		next.Facts.Tags.All = map[string]string{"aws:autoscaling:groupName": "late"}
		next.Facts.Instance.PublicIPv4 = netip.MustParseAddr("192.0.2.7")
		next.Facts.Instance.VPCCIDRs = []netip.Prefix{netip.MustParsePrefix("10.9.0.0/16")}
		if got := idleAgent(t).services.ChangedSettings(was, next); len(got) > 0 {
			t.Errorf("%s: %q would restart, want none", role, got)
		}
	}
}

func TestLifecycleIsNotRestartedDuringADrain(t *testing.T) {
	a := idleAgent(t)
	s := a.lifecycleService(nodetest.Planned(t, "minion", ""))
	for _, ending := range []bool{false, true} {
		a.Ending.Store(ending)
		if got := s.Busy(); got != ending {
			t.Errorf("busy: %t, want %t", got, ending)
		}
	}
}
