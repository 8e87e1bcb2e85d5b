package versions

import (
	"errors"
	"testing"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

func TestWayBack(t *testing.T) {
	soon, past := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	for name, c := range map[string]struct {
		way          *WayBack
		wanted, runs string
	}{
		"no rollback":          {wanted: "1.36.4", runs: "1.37.2"},
		"after a rollback":     {way: &WayBack{Kubernetes: "1.36.1", Until: soon}, wanted: "1.36.4", runs: "1.36.4"},
		"too late":             {way: &WayBack{Kubernetes: "1.36.4", Until: past}, wanted: "1.36.4", runs: "1.37.2"},
		"older than the data":  {way: &WayBack{Kubernetes: "1.36.4", Until: soon}, wanted: "1.35.4", runs: "1.37.2"},
		"beyond masters' skew": {way: &WayBack{Kubernetes: "1.35.4", Until: soon}, wanted: "1.35.4", runs: "1.37.2"},
	} {
		r := Record{Servers: map[string]Server{"i-a": {Kubernetes: "1.37.2", Seen: time.Now()}}, WayBack: c.way}
		got := config.Default()
		got.Kubernetes.Version = c.wanted
		if _, err := r.Restrict(got, Node{API: true}); err != nil || got.Kubernetes.Version != c.runs {
			t.Errorf("%s: a master runs %s, %v; want %s", name, got.Kubernetes.Version, err, c.runs)
		}
	}
}

// A rollback whose backup is unusable goes on with the later data.
func TestWayBackOpensOnlyWithItsBackup(t *testing.T) {
	for restored, want := range map[string]bool{"1/before": true, "1/after": false, "": false} {
		ctx, records := t.Context(), store.NewDir(t.TempDir())
		check := func(err error, want bool) {
			t.Helper()
			r, errRead := Read(ctx, records)
			if err = errors.Join(err, errRead); err != nil || r.MayReturnTo("1.36.4") != want {
				t.Errorf("restored %q: got %+v, %v; want it open: %t", restored, r.WayBack, err, want)
			}
		}

		check(RecordRunning(ctx, records, "i-a", Server{Kubernetes: "1.37.2"}, nil), false)
		check(PrepareWayBack(ctx, records, "1.36.4", "1/before"), false)
		check(SettleWayBack(ctx, records, restored), want)
	}
}
