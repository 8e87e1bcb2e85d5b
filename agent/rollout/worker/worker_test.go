package worker

import (
	"context"
	"maps"
	"reflect"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/rollout/annotation"
	"rekindle/agent/rollout/record"
)

func annotatedNode(annotations map[string]string) *corev1.Node {
	n := &corev1.Node{}
	n.Name, n.Annotations = "i-1", annotations
	return n
}

func TestReportPatch(t *testing.T) {
	const runsA, runsB = `{"role":"minion","runs":"a"}`, `{"role":"minion","runs":"b"}`
	request, refusal := &record.Request{What: "kubelet.service", Publication: "b", Asked: time.Unix(1, 0).UTC()}, &record.NodeRefusal{Publication: "b", Why: "it crashed"}
	waiting := map[string]string{annotation.Report: runsA, annotation.Restart: annotation.Encode(request)}
	inTurn := maps.Clone(waiting)
	inTurn[annotation.Turn] = annotation.Encode(&annotation.Reply{For: request.Asked, Granted: request.Asked})

	cases := map[string]struct {
		has  map[string]string
		own  record.NodeReport
		want object
	}{
		"first report": {own: record.NodeReport{Runs: "a"}, want: object{annotation.Report: runsA}},
		"unchanged":    {has: waiting, own: record.NodeReport{Runs: "a", Request: request}, want: object{}},
		"withdrawn":    {has: waiting, own: record.NodeReport{Runs: "a"}, want: object{annotation.Restart: nil}},
		"passed":       {has: inTurn, own: record.NodeReport{Runs: "b"}, want: object{annotation.Report: runsB, annotation.Restart: nil}},
		"went back":    {has: inTurn, own: record.NodeReport{Runs: "a", Refused: refusal}, want: object{annotation.Restart: nil, annotation.Refused: annotation.Encode(refusal)}},
	}
	for name, c := range cases {
		c.own.Role = "minion"
		if got := reportPatch(annotatedNode(c.has), c.own); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// A worker that reaches an API server never goes ahead without an answer, whatever the record says about the masters.
func TestAWorkerWaitsForAnAnswer(t *testing.T) {
	l := Link{Registers: true, Own: annotatedNode(nil), Patch: func(context.Context, string, object) error { return nil }}
	own := record.NodeReport{Request: &record.Request{Publication: "b", Asked: time.Now().Add(-24 * time.Hour)}}
	for _, attended := range []bool{false, true} {
		if got := new(Reporter).Report(t.Context(), l, own, record.View{Record: record.Record{Attended: attended}}); got.Granted {
			t.Errorf("attended: %t: got %+v, want no turn", attended, got)
		}
	}
}
