package machine

import (
	"log/slog"
	"testing"

	"rekindle/agent/apply"
	"rekindle/agent/aws/awstest"
	"rekindle/agent/etcd/member"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/node/nodetest"
	"rekindle/agent/status"
	"rekindle/agent/store"
)

// The agent halts etcd for a rollback or a rescue. The operator must not then look for somebody who has changed the machine.
func TestOwnHaltIsNoDrift(t *testing.T) {
	b := node.New(t.TempDir(), "", nil, slog.New(slog.DiscardHandler), false)
	a, n := &Applier{Base: b, Members: &member.Members{Base: b}}, nodetest.Planned(t, "master", "")
	a.Recorder = status.NewRecorder(t.TempDir()+"/status.json", "v1", nil)
	n.Records, n.Clients = store.NewDir(t.TempDir()), awstest.Clients(t, &awstest.Answer{Silent: true})
	if err := a.Members.Reconciler(n.Inputs).Halt(t.Context(), n.Want.Etcd[0]); err != nil {
		t.Fatal(err)
	}

	repair := apply.Report{Changes: []apply.Change{{Kind: "file", Name: kubelet.ManifestOf("etcd-main"), Action: "create", Drift: true}}}
	for want, after := range []string{"the halt", "a later removal by hand"} {
		a.ReportDrift(repair)
		if got := a.Recorder.Snapshot().Warnings; len(got) != want {
			t.Errorf("after %s the warnings are %v, want %d", after, got, want)
		}
	}
}
