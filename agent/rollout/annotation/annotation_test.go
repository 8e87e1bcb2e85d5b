package annotation

import (
	"maps"
	"testing"
	"time"

	"rekindle/agent/rollout/record"
)

// Agents of the last release read and write exactly these names and fields.
func TestAnnotationsOfTheRelease(t *testing.T) {
	at := time.Date(2026, 12, 21, 2, 0, 0, 0, time.UTC)
	got := map[string]string{
		Restart: Encode(&record.Request{What: "kubelet.service", Publication: "a", Drain: true, AnyTime: true, Asked: at}),
		Refused: Encode(&record.NodeRefusal{Publication: "a", Why: "b"}),
		Turn:    Encode(&Reply{For: at, Waits: "b", Refused: "a", Since: at, Granted: at, Cordoned: true}),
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
