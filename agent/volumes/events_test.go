package volumes

import (
	"log/slog"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/aws/awstest"
	"rekindle/agent/config"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

func TestMissingVolumeOfEventsHoldsNothingUp(t *testing.T) {
	r := new(region)
	clients := awstest.Clients(t, r)
	synctest.Test(t, func(t *testing.T) {
		b := node.New(t.TempDir(), "v1", r, slog.New(slog.DiscardHandler), false)
		b.Recorder = status.NewRecorder(filepath.Join(t.TempDir(), "status.json"), "v1", b.Logger)
		defer b.Recorder.Close()
		c := config.Config{Cluster: "prod", Volumes: config.Volumes{EBS: []config.EBSVolume{{Tag: "a=b", Path: eventsDir}}}}
		self := facts.Instance{ID: "i-1", Zone: "cn-north-1a"}
		n := &node.Node{Want: &plan.Plan{Etcd: []plan.Etcd{{}}}, Inputs: &node.Inputs{Clients: clients, Facts: facts.Facts{Instance: self}, Config: c}}

		began := time.Now()
		err := New(b).Mount(t.Context(), SettingsOf(n))
		if took := time.Since(began); err != nil || took > eventsWithin {
			t.Errorf("got %v after %s, want no error within %s", err, took, eventsWithin)
		}

		_, err = b.Host.Read(eventsDir + "/" + datadir.NotMounted)
		if warnings := b.Recorder.Snapshot().Warnings; err != nil || len(warnings) != 1 || warnings[0].Reason != reasons.VolumeMissing {
			t.Errorf("got the warnings %+v, and %v for the marker; want VolumeMissing and the marker", warnings, err)
		}
	})
}
