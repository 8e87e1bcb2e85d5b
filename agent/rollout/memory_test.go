package rollout

import (
	"reflect"
	"testing"

	"rekindle/agent/assets"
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
		"released refusal": {files: map[string]string{releasedTrialPath: refusal}, want: refused},
		"released trial":   {files: map[string]string{releasedTrialPath: `{"edition":"b","well":["kubelet"]}`}},
		"own memory first": {files: map[string]string{releasedTrialPath: refusal, memoryPath: `{"kept":{"id":"c"}}`}, want: Memory{Kept: assets.Publication{ID: "c"}}},
		"damaged memory":   {files: map[string]string{releasedTrialPath: refusal, memoryPath: `{"booted":"c","kept":1}`}, want: refused},
	}
	for name, c := range cases {
		r, _ := newServer(t)
		for path, text := range c.files {
			if err := node.WriteDurably(t.Context(), r.Host, path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := readMemory(r.Host); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %s, want %s", name, encode(&got), encode(&c.want))
		}
	}
}
