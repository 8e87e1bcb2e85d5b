package config

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

const withSections = `
env: {WHO: all, SHARED: yes}
modules: [shared]
node: {taints: [{key: shared, effect: NoSchedule}]}
roles:
  minion:
    env: {WHO: minion}
    modules: [minion]
    node: {taints: []}
  etcd:
    nonsense: 1
pools:
  gpu:
    env: {WHO: gpu}
    modules: [nvidia]
`

func TestSections(t *testing.T) {
	for _, test := range []struct{ role, userData, want string }{
		{"master", "{}", "all yes [shared] 1"},
		{"minion", "{}", "minion yes [shared minion] 0"},
		{"", "role: minion", "minion yes [shared minion] 0"},
		{"master", "role: minion", "all yes [shared] 1"}, // the tag wins
		{"minion", "pool: gpu", "gpu yes [shared minion nvidia] 0"},
		{"minion", "{pool: gpu, env: {WHO: own}, modules: [own]}", "own yes [shared minion nvidia own] 0"},
	} {
		r := ResolveFor(test.role, layer("cluster.yaml", withSections), layer("user-data", test.userData))
		if r.Problems.Err() != nil {
			t.Errorf("%+v: %v", test, r.Problems)
			continue
		}
		c := r.Config
		if got := fmt.Sprint(c.Env["WHO"], " ", c.Env["SHARED"], " ", c.Modules, " ", len(c.Node.Taints)); got != test.want {
			t.Errorf("role %q with %s: got %s, want %s", test.role, test.userData, got, test.want)
		}
	}
}

func TestMistakesInSections(t *testing.T) {
	for text, want := range map[string]string{
		"roles: {minion: {etcd: {runAs: unit}}}":                      `f:1:18: roles.minion.etcd: a section cannot set "etcd"`,
		"roles: {minion: {node: {ipFamily: dual}}}":                   "a section cannot change the IP family",
		"roles: {minion: {node: {maxPod: 3}}}":                        `f:1:25: node.maxPod: unknown key "maxPod" (did you mean maxPods?)`,
		"roles: {minion: {roles: {}}}":                                `a section cannot set "roles"`,
		"roles: {Minion: {}}":                                         `not a name: "Minion"`,
		"roles: [minion]":                                             "roles: want a mapping",
		"roles: {minion: [a]}":                                        "roles.minion: want a mapping",
		"modules: [a]\nroles: {minion: {modules: [b, a]}}":            `f:2:31: modules[2]: "a" is in the list twice`,
		"pool: gpus\npools: {gpu: {}}":                                `f:1:7: warning: pool: pools has no section "gpus" (the pools are gpu)`,
		"kubernetes: {apiServer: {repeatedArgs: {etcd-prefix: [a]}}}": "the agent reads this flag from extraArgs",
		"containerd: {defaultRuntime: nvidia}":                        `there is no runtime "nvidia"`,
	} {
		if got := ResolveFor("minion", layer("f", text)).Problems.Error(); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// The schema has every field, with the choices and the defaults.
func TestJSONSchema(t *testing.T) {
	schema := JSONSchema()
	for _, path := range Paths() {
		at := schema
		for step := range strings.SplitSeq(strings.ReplaceAll(path, "[]", ".[]"), ".") {
			switch fields, _ := at["properties"].(schemaNode); step {
			case "[]":
				at, _ = at["items"].(schemaNode)
			case "*":
				at, _ = at["additionalProperties"].(schemaNode)
			default:
				at, _ = fields[step].(schemaNode)
			}
		}
		if at == nil {
			t.Errorf("the schema lacks %s", path)
		}
	}

	text, err := json.Marshal(schema)
	for _, want := range []string{`"enum":[null,"off","report","repair","replace"]`, `"default":"15m0s"`, `"$ref":"#/properties/kubelet"`} {
		if err != nil || !strings.Contains(string(text), want) {
			t.Errorf("the schema lacks %s; error %v", want, err)
		}
	}
}
