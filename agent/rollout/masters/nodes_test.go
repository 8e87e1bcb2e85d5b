package masters

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/assets"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
)

// Whatever the record and a worker's annotations hold, Decide returns a record that can be saved and that has grown only a little.
func FuzzDecide(f *testing.F) {
	const stored = `{"publications":[{"id":"a"},{"id":"b"}],"roles":{"minion":{"stable":"a","turns":{"i-1":{"of":"b"}}}}}`
	huge := strings.Repeat("x", 1<<15)
	f.Add(stored, `{"role":"minion","runs":"a"}`, `{"of":"b","drain":true}`, `{"of":"b","why":"`+huge+`"}`, `{"cordoned":true}`)
	f.Add(stored, `{"role":"`+huge+`","held":"unusable","why":"`+huge+`"}`, `null`, `[]`, `no JSON`)
	f.Add(`{"publications":[{}],"roles":{"":{"server":true}},"servers":{"":{"request":{}}}}`, `{}`, `{}`, `{}`, `{}`)

	f.Fuzz(func(t *testing.T, stored, report, request, refused, turn string) {
		var was record.Record
		if json.Unmarshal([]byte(stored), &was) != nil {
			return
		}
		n := annotatedNode(map[string]string{annotation.Report: report, annotation.Restart: request, annotation.Refused: refused, annotation.Turn: turn})
		l, p := &NodeView{Nodes: map[string]*corev1.Node{n.Name: n}}, assets.Publication{ID: "b"}
		seen := decision.Input{Instance: "i-0", Own: record.NodeReport{Role: "master", Runs: p.ID}, Runs: p, Newest: p, Nodes: 1}
		before := annotation.Encode(&was)
		alone, _ := decision.Decide(was, seen, time.Now())

		seen.Workers = l.Reports()
		next, answers := decision.Decide(was, seen, time.Now())
		l.reply(n, nil, seen.Workers[n.Name].Request, answers[n.Name])
		choice.Best(memory.Memory{}, record.View{Newest: p, Record: next}, choice.Node{Role: "minion"})

		if after := annotation.Encode(&was); after != before {
			t.Errorf("Decide has changed its argument from %s to %s", before, after)
		}

		const escaped = 6 // the most bytes that JSON needs for one
		got, limit := len(annotation.Encode(&next)), 2*len(annotation.Encode(&alone))+3*escaped*record.MaxText
		if got == 0 || got > limit {
			t.Errorf("the record has %d bytes, want 1 to %d", got, limit)
		}
	})
}

func TestEC2OverridesTheKindThatANodeClaims(t *testing.T) {
	n := annotatedNode(map[string]string{annotation.Report: `{"role":"etcd","pool":"gpu","arch":"arm64"}`})
	want := record.Kind{Role: "minion", Pool: "general", Arch: "amd64"}
	l := &NodeView{Nodes: map[string]*corev1.Node{n.Name: n},
		Instances: map[string]nodecontroller.Identity{n.Name: {Role: want.Role, Pool: want.Pool, Arch: want.Arch}}}
	if got := l.Reports()[n.Name].Kind(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func annotatedNode(annotations map[string]string) *corev1.Node {
	n := &corev1.Node{}
	n.Name, n.Annotations = "i-1", annotations
	return n
}
