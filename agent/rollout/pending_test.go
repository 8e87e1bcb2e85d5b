package rollout

import (
	"slices"
	"testing"
	"time"
)

func TestRecordNamesPendingRestarts(t *testing.T) {
	runs, restart := numbered(1).Short(), &Request{What: "kubelet.service", AnyTime: true}
	var record Record
	for _, step := range []struct {
		queued  bool
		workers map[string]Report
		want    []string
	}{
		{true, map[string]Report{
			"waits":   {Role: "minion", Runs: runs, Request: restart},
			"stopped": {Role: "minion", Runs: runs, Request: restart, Silent: true},
			"follows": {Role: "minion", Request: &Request{Publication: runs}},
		}, []string{"i-1", "waits"}},
		{false, nil, []string{"waits"}}, // this server no longer leads
		{false, map[string]Report{"waits": {Role: "minion", Runs: runs}}, nil},
	} {
		own := Report{Role: "master", Runs: runs, Queued: step.queued}
		record, _ = Decide(record, Seen{Instance: "i-1", Own: own, Newest: numbered(1), Workers: step.workers}, time.Now())
		if got := record.PendingRestarts(); got.Count != len(step.want) || !slices.Equal(got.Nodes, step.want) {
			t.Errorf("got %+v, want %q", got, step.want)
		}
	}
}
