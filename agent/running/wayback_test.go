package running

import (
	"testing"
	"time"

	"rekindle/agent/config"
)

func TestWayBack(t *testing.T) {
	soon, past := time.Now().Add(time.Hour), time.Now().Add(-time.Hour)
	for name, c := range map[string]struct {
		way          *WayBack
		wanted, runs string
	}{
		"no rollback":          {wanted: "1.36.4", runs: "1.37.2"},
		"after a rollback":     {way: &WayBack{"1.36.1", soon}, wanted: "1.36.4", runs: "1.36.4"},
		"too late":             {way: &WayBack{"1.36.4", past}, wanted: "1.36.4", runs: "1.37.2"},
		"older than the data":  {way: &WayBack{"1.36.4", soon}, wanted: "1.35.4", runs: "1.37.2"},
		"beyond masters' skew": {way: &WayBack{"1.35.4", soon}, wanted: "1.35.4", runs: "1.37.2"},
	} {
		r := Record{Servers: map[string]Server{"i-a": {Kubernetes: "1.37.2", Seen: time.Now()}}, WayBack: c.way}
		got := config.Default()
		got.Kubernetes.Version = c.wanted
		if _, err := r.Restrict(got, Node{API: true}); err != nil || got.Kubernetes.Version != c.runs {
			t.Errorf("%s: a master runs %s, %v; want %s", name, got.Kubernetes.Version, err, c.runs)
		}
	}
}
