package rollout

import (
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/assets"
	"rekindle/agent/controlplane/nodecontroller"
)

func annotatedNode(annotations map[string]string) *corev1.Node {
	n := &corev1.Node{}
	n.Name, n.Annotations = "i-1", annotations
	return n
}

// Agents of the last release read and write exactly these names and fields.
func TestAnnotationsOfTheRelease(t *testing.T) {
	at := time.Date(2026, 12, 21, 2, 0, 0, 0, time.UTC)
	got := map[string]string{
		AnnotationRestart: encode(&Request{What: "kubelet.service", Publication: "a", Drain: true, AnyTime: true, Asked: at}),
		AnnotationRefused: encode(&Verdict{Publication: "a", Why: "b"}),
		AnnotationTurn:    encode(&Reply{For: at, Waits: "b", Refused: "a", Since: at, Granted: at, Cordoned: true}),
	}
	want := map[string]string{
		"rekindle/restart": `{"what":"kubelet.service","of":"a","drain":true,"anyTime":true,"asked":"2026-12-21T02:00:00Z"}`,
		"rekindle/refused": `{"of":"a","why":"b"}`,
		"rekindle/turn": `{"for":"2026-12-21T02:00:00Z","waits":"b","refused":"a","since":"2026-12-21T02:00:00Z",` +
			`"granted":"2026-12-21T02:00:00Z","cordoned":true}`,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestReportPatch(t *testing.T) {
	const runsA, runsB = `{"role":"minion","runs":"a"}`, `{"role":"minion","runs":"b"}`
	request, refusal := &Request{What: "kubelet.service", Publication: "b", Asked: time.Unix(1, 0).UTC()}, &Verdict{Publication: "b", Why: "it crashed"}
	waiting := map[string]string{AnnotationReport: runsA, AnnotationRestart: encode(request)}
	inTurn := maps.Clone(waiting)
	inTurn[AnnotationTurn] = encode(&Reply{For: request.Asked, Granted: request.Asked})

	cases := map[string]struct {
		has  map[string]string
		own  Report
		want object
	}{
		"first report": {own: Report{Runs: "a"}, want: object{AnnotationReport: runsA}},
		"unchanged":    {has: waiting, own: Report{Runs: "a", Request: request}, want: object{}},
		"withdrawn":    {has: waiting, own: Report{Runs: "a"}, want: object{AnnotationRestart: nil}},
		"passed":       {has: inTurn, own: Report{Runs: "b"}, want: object{AnnotationReport: runsB, AnnotationRestart: nil}},
		"went back":    {has: inTurn, own: Report{Runs: "a", Refused: refusal}, want: object{AnnotationRestart: nil, AnnotationRefused: encode(refusal)}},
	}
	for name, c := range cases {
		c.own.Role = "minion"
		if got := reportPatch(annotatedNode(c.has), c.own); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// Whatever the record and a worker's annotations hold, Decide returns a record that can be saved and that has grown only a little.
func FuzzDecide(f *testing.F) {
	const record = `{"publications":[{"id":"a"},{"id":"b"}],"roles":{"minion":{"stable":"a","turns":{"i-1":{"of":"b"}}}}}`
	huge := strings.Repeat("x", 1<<15)
	f.Add(record, `{"role":"minion","runs":"a"}`, `{"of":"b","drain":true}`, `{"of":"b","why":"`+huge+`"}`, `{"cordoned":true}`)
	f.Add(record, `{"role":"`+huge+`","held":"unusable","why":"`+huge+`"}`, `null`, `[]`, `no JSON`)
	f.Add(`{"publications":[{}],"roles":{"":{"server":true}},"servers":{"":{"request":{}}}}`, `{}`, `{}`, `{}`, `{}`)

	f.Fuzz(func(t *testing.T, record, report, request, refused, turn string) {
		var was Record
		if json.Unmarshal([]byte(record), &was) != nil {
			return
		}
		n := annotatedNode(map[string]string{AnnotationReport: report, AnnotationRestart: request, AnnotationRefused: refused, AnnotationTurn: turn})
		l, p := &Led{Nodes: map[string]*corev1.Node{n.Name: n}}, assets.Publication{ID: "b"}
		seen := Seen{Instance: "i-0", Own: Report{Role: "master", Runs: p.ID}, Runs: p, Newest: p, Nodes: 1}
		before := encode(&was)
		alone, _ := Decide(was, seen, time.Now())

		seen.Workers = l.reports()
		next, answers := Decide(was, seen, time.Now())
		l.reply(n, nil, seen.Workers[n.Name].Request, answers[n.Name])
		choose(Memory{}, View{Newest: p, Record: next}, Self{Role: "minion"})

		if after := encode(&was); after != before {
			t.Errorf("Decide has changed its argument from %s to %s", before, after)
		}

		const escaped = 6 // the most bytes that JSON needs for one
		got, limit := len(encode(&next)), 2*len(encode(&alone))+3*escaped*maxText
		if got == 0 || got > limit {
			t.Errorf("the record has %d bytes, want 1 to %d", got, limit)
		}
	})
}

func TestEC2OverridesTheKindThatANodeClaims(t *testing.T) {
	n := annotatedNode(map[string]string{AnnotationReport: `{"role":"etcd","pool":"gpu","arch":"arm64"}`})
	want := Kind{Role: "minion", Pool: "general", Arch: "amd64"}
	l := &Led{Nodes: map[string]*corev1.Node{n.Name: n},
		Instances: map[string]nodecontroller.Identity{n.Name: {Role: want.Role, Pool: want.Pool, Arch: want.Arch}}}
	if got := l.reports()[n.Name].kind(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A worker that reaches an API server never goes ahead without an answer, whatever the record says about the masters.
func TestAWorkerWaitsForAnAnswer(t *testing.T) {
	l := Link{Registers: true, Own: annotatedNode(nil), Patch: func(context.Context, string, object) error { return nil }}
	own := Report{Request: &Request{Publication: "b", Asked: time.Now().Add(-24 * time.Hour)}}
	for _, attended := range []bool{false, true} {
		if got := new(Worker).Report(t.Context(), l, own, View{Record: Record{Attended: attended}}); got.Granted {
			t.Errorf("attended: %t: got %+v, want no turn", attended, got)
		}
	}
}
