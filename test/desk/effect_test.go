package desk

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/config"
	"rekindle/agent/plan"
	"rekindle/operator/directory"
	"rekindle/operator/directory/check"
	"rekindle/test/fake/issuer"
	"rekindle/test/storm/drawn"
)

// open writes files by their paths, and reads them as a cluster's directory.
func open(t *testing.T, files map[string]string) *directory.Directory {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	d, err := directory.Read(t.Context(), dir, directory.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}

const plain = "cluster: shop\nstore: s3://shop/prod\nkubernetes: {version: 1.37.3}\njoin: {iamRoles: [minions]}\n"

// with returns a plain cluster with further layers of settings.
func with(t *testing.T, layers ...string) *directory.Directory {
	t.Helper()
	d := open(t, map[string]string{"cluster.yaml": plain})
	for _, text := range layers {
		d.Overrides = append(d.Overrides, config.Layer{Name: "changed", Data: []byte(text)})
	}
	return d
}

// setting returns a dotted path with its value as YAML.
func setting(path string, value any) string {
	for _, key := range slices.Backward(strings.Split(path, ".")) {
		value = map[string]any{key: value}
	}
	text, _ := json.Marshal(value) // it has only maps, lists and plain values
	return string(text)
}

// planOf plans a node without the directory's programs.
func planOf(d *directory.Directory, role string) (*plan.Plan, error) {
	in, err := d.Input(directory.Kind{Role: role, Arch: "amd64"})
	if err != nil {
		return nil, err
	}
	in.Manifest = nil
	return plan.Make(in)
}

// plans returns what masters and minions would do.
func plans(d *directory.Directory) string {
	var text strings.Builder
	for _, role := range []string{"master", "minion"} {
		p, err := planOf(d, role)
		if err == nil {
			p.Warnings = nil
			err = plan.Print(&text, p)
		}
		fmt.Fprintln(&text, err)
	}
	return text.String()
}

// findings returns what `check` says of a master, without the places.
func findings(d *directory.Directory) (all []string) {
	for _, f := range check.Directory(d, check.Options{NoPrograms: true, Role: "master"}).Findings {
		all = append(all, f.Path+": "+f.Message)
	}
	return all
}

// notInPlans are the settings that the running agent or `mirror` reads. TestEverySettingNeedsATurn holds the agent to them.
var notInPlans = strings.Fields(`
	access.pods addresses apiProxy assets audit aws discovery etcd.backup etcd.replica health images join lifecycle metrics mirrors
	pki rollout store timeouts volumes role pool kubernetes.tryMinor kubernetes.revokedIssuers`)

func TestEveryFieldHasAnEffectOrIsNamed(t *testing.T) {
	for _, base := range []struct{ settings, fields string }{
		{"{}", ""},
		{"kubernetes: {apiServer: {disabled: true}}", "kubernetes.apiServer"},
		{"kubernetes: {controllerManager: {disabled: true}}", "kubernetes.controllerManager"},
		{"kubernetes: {scheduler: {disabled: true}}", "kubernetes.scheduler"},
		{"kubernetes: {proxy: {disabled: true}}", "kubernetes.proxy"},
		{"kubernetes: {dns: {disabled: true}}", "kubernetes.dns"},
		{"etcd: {runAs: unit}", "etcd"},
		{"kubelet: {config: {maxPods: 50}}", "node"},
	} {
		was := with(t, base.settings)
		planned, found := plans(was), findings(was)

		for _, field := range slices.Sorted(maps.Keys(drawn.Fields())) {
			isAgents := slices.ContainsFunc(notInPlans, func(own string) bool { return strings.HasPrefix(field+".", own+".") })
			if isAgents || !strings.HasPrefix(field, base.fields) {
				continue
			}
			changed, ok := another(was, field)
			if !ok && base.fields == "" {
				t.Errorf("%s: no other value is valid: add one to otherValues", field)
			}
			if !ok {
				continue
			}

			next := with(t, base.settings, changed)
			if plans(next) == planned && slices.Equal(findings(next), found) {
				t.Errorf("%s beside %s changes no plan, and `check` does not say so", changed, base.settings)
			}
		}
	}
}

// otherValues are for the fields of which chance finds no valid value.
var otherValues = map[string]string{
	"etcd.clusters": "etcd: {clusters: [main, events]}",
	"hardening":     "hardening: cis", // none is the default
}

// another returns a valid setting that changes a field.
func another(d *directory.Directory, field string) (string, bool) {
	if text, listed := otherValues[field]; listed {
		return text, true
	}
	if field == "proxy.ca" {
		provider, err := issuer.Start(netip.MustParseAddr("127.0.0.1"))
		if err != nil {
			return "", false
		}
		provider.Close()
		return setting(field, provider.CA), true
	}

	layers := append([]config.Layer{{Name: "cluster.yaml", Data: []byte(plain)}}, d.Overrides...)
	was := config.Resolve(layers...).Config
	s, found := drawn.Field(rand.New(rand.NewPCG(1, 1)), field, func(s drawn.Setting) bool {
		next := config.Resolve(append(slices.Clip(layers), config.Layer{Name: "drawn", Data: []byte(setting(s.Path, s.Value))})...).Config
		return next != nil && !reflect.DeepEqual(next, was)
	})
	return setting(s.Path, s.Value), found
}
