package memory

import (
	"reflect"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/host"
	"rekindle/agent/node"
)

// An agent that replaces one of release a5a9b47a keeps that agent's refusal.
func TestReadMemory(t *testing.T) {
	const refusal = `{"edition":"b","since":"2026-12-21T02:00:00Z","failed":"it crashed"}`
	refused := Memory{Trial: &Trial{Publication: assets.Publication{ID: "b"}, Phase: PhaseReturned, Why: "it crashed"}}
	cases := map[string]struct {
		files map[string]string
		want  Memory
	}{
		"new node":         {},
		"released refusal": {files: map[string]string{oldTrialPath: refusal}, want: refused},
		"released trial":   {files: map[string]string{oldTrialPath: `{"edition":"b","well":["kubelet"]}`}},
		"own memory first": {files: map[string]string{oldTrialPath: refusal, Path: `{"kept":{"id":"c"}}`}, want: Memory{Kept: assets.Publication{ID: "c"}}},
		"damaged memory":   {files: map[string]string{oldTrialPath: refusal, Path: `{"booted":"c","kept":1}`}, want: refused},
	}
	for name, c := range cases {
		machine := host.New(t.TempDir())
		for path, text := range c.files {
			if err := node.WriteDurably(t.Context(), machine, path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := Read(machine); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
