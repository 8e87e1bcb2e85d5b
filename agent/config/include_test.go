package config

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func included(own, shared string) Layer {
	return Include(Layer{Name: "cluster.yaml", Data: []byte("include: [shared.yaml]\n" + own)}, func(_, name string) (Layer, error) {
		return Layer{Name: name, Data: []byte(shared)}, nil
	})
}

// One document sets each of these, or none of them.
var includedSettings = [][]string{
	{"audit: {upload: true}", "audit: null", "audit: ~", "audit: {lockDays: 7}"},
	{"env: {A: 1.10, B: 'no'}", "env: {A: null}", "env:\n  A:\n  B:", `env: {B: "a: b #c", C: 010}`, "env: {<<: &x {D: d}, E: ''}"},
	{"node: {taints: [{key: a, effect: NoSchedule}]}", "node: {taints: [{key: a, value: b, effect: NoSchedule}, {key: c, effect: NoExecute}]}", "node: {taints: []}"},
	{"modules: [a, b]", "modules: [b, c]", "modules: null"},
	{"mirrors: [s3://aaa/b]", "mirrors: [s3://ccc/d]"},
	{"kubelet: {extraArgs: {v: 3}}", "kubelet: {extraArgs: {v: null}, config: {evictionHard: {memory.available: 1Gi}}}", "kubelet: {config: {maxPods: 20}}"},
	{
		`files: [{path: /etc/a, mode: "0600", content: "  indented\nlines \n\n"}]`, `files: [{path: /etc/a, content: "\ta\n"}, {path: /etc/b, content: "a\r\nb\u0085\n"}]`,
		"files:\n- path: /etc/c\n  content: >\n    folded\n    text\n\n      kept\n", "files:\n- {path: /etc/d, content: \"x\\n  y \\n\\n\\n\"}",
	},
	{
		"kubernetes: {encryptionKeys: [none, 'arn:aws:kms:us-east-1:111111111111:key/11111111-1111-1111-1111-111111111111']}",
		"kubernetes: {encryptionKeys: ['arn:aws:kms:us-east-1:111111111111:key/22222222-2222-2222-2222-222222222222']}",
	},
}

// The desk and a node get the same configuration as from two layers.
func TestIncludedFilesAreMergedLikeLayers(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	draw := func() (text string) {
		for _, choices := range includedSettings {
			if i := random.IntN(len(choices) + 1); i < len(choices) {
				text += choices[i] + "\n"
			}
		}
		return text
	}

	for range 300 {
		shared, own := draw(), draw()
		want := mustLoad(t, Layer{Data: []byte(shared)}, Layer{Data: []byte(own)})
		merged := included(own, shared)
		for reader, layer := range map[string]Layer{"the desk": merged, "a node": {Data: merged.Data}} {
			got, problems := Load(layer)
			if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
				t.Fatalf("%s\nbelow\n%s\nis another configuration for %s (%v; -want +got):\n%s", shared, own, reader, problems, diff)
			}
		}
	}
}

func TestKeyWithoutLinesKeepsWhatIsIncluded(t *testing.T) {
	const shared = "modules: [a]\npools: {gpu: {modules: [b]}}\npool: gpu\n"
	got := mustLoad(t, Layer{Data: included("modules:\n# - c\npools:\n", shared).Data}).Modules
	if diff := cmp.Diff([]string{"a", "b"}, got); diff != "" {
		t.Errorf("the modules differ (-want +got):\n%s", diff)
	}
}

func FuzzIncludedText(f *testing.F) {
	for _, choices := range includedSettings {
		f.Add(choices[0], choices[1])
	}
	f.Fuzz(func(t *testing.T, own, shared string) {
		merged := included(own, shared)
		desk, _ := Load(merged)
		if node, problems := Load(Layer{Data: merged.Data}); desk != nil && !reflect.DeepEqual(desk, node) {
			t.Errorf("a node reads another configuration (%v) from\n%s", problems, merged.Data)
		}
	})
}

func TestIncludedFileIsNamedInProblems(t *testing.T) {
	_, problems := Load(included("\nmodules: [own, 'o w n']\n", "\n\n\nmodules: ['s h']\nenv: {A: a, A: b}\n"))
	var got []string
	for _, p := range problems {
		got = append(got, fmt.Sprint(p.File, ":", p.Line, " ", p.Path))
	}
	want := []string{"cluster.yaml:3 modules[2]", "shared.yaml:4 modules[0]", "shared.yaml:5 env.A"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the problems differ (-want +got):\n%s", diff)
	}
}
