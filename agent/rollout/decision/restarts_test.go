package decision

import (
	"slices"
	"testing"
	"time"

	"rekindle/agent/rollout/record"
)

func TestRecordNamesPendingRestarts(t *testing.T) {
	runs, restart := numbered(1).Short(), &record.Request{What: "kubelet.service", AnyTime: true}
	var rollouts record.Record
	for _, step := range []struct {
		queued  bool
		workers map[string]record.NodeReport
		want    []string
	}{
		{true, map[string]record.NodeReport{
			"waits":   {Role: "minion", Runs: runs, Request: restart},
			"stopped": {Role: "minion", Runs: runs, Request: restart, Silent: true},
			"follows": {Role: "minion", Request: &record.Request{Publication: runs}},
		}, []string{"i-1", "waits"}},
		{false, nil, []string{"waits"}}, // this server no longer leads
		{false, map[string]record.NodeReport{"waits": {Role: "minion", Runs: runs}}, nil},
	} {
		own := record.NodeReport{Role: "master", Runs: runs, Queued: step.queued}
		rollouts, _ = Decide(rollouts, Input{Instance: "i-1", Own: own, Newest: numbered(1), Workers: step.workers}, time.Now())
		if got := rollouts.PendingRestarts(); got.Count != len(step.want) || !slices.Equal(got.Nodes, step.want) {
			t.Errorf("got %+v, want %q", got, step.want)
		}
	}
}
