package overview

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/operator/rollout/admin"
)

func TestClusterIsDegradedWhileAnAddonIsNotApplied(t *testing.T) {
	const note = "addons/policy is suspended"
	suspended := status.Addon{State: status.AddonSuspended, Note: note}

	for problem, s := range map[string]status.Status{
		"i-a warns of AddonFailed": {Warnings: []status.Warning{{Reason: reasons.AddonFailed}}},
		note:                       {Addons: []status.Addon{suspended, suspended}},
	} {
		r := healthy()
		r.Servers["i-a"].Status.Warnings, r.Servers["i-a"].Status.Addons = s.Warnings, s.Addons

		o := r.Summarise(now)
		if o.State != Degraded || len(o.Problems) != 1 || !strings.Contains(o.Problems[0], problem) {
			t.Errorf("got %s with %q, want degraded with %q", o.State, o.Problems, problem)
		}
	}
}

func TestAddonWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target, err := assets.ParseTarget("dir://"+t.TempDir(), nil)
		if err != nil {
			t.Fatal(err)
		}
		state := admin.State{Store: target, Record: record.Record{Servers: map[string]record.NodeReport{"i-1": {}, "i-2": {}}}}
		state.Newest.ID = "new"
		watch := AddonWatch{Patience: AddonPatience}

		for _, step := range []struct{ publication, state, want string }{
			{"old", status.AddonApplied, admin.Pending},
			{"new", status.AddonFailed, admin.Pending},
			{"new", status.AddonWaiting, admin.Pending},
			{"new", status.AddonFailed, admin.Pending},
			{"new", status.AddonFailed, admin.Failed},
			{"new", status.AddonApplied, admin.Done},
		} {
			b := bulletin.Bulletin{Status: &status.Status{Addons: []status.Addon{{Publication: step.publication, State: step.state}}}}
			if err := store.Change(t.Context(), target, storekey.Bulletin("i-2"), func([]byte) ([]byte, error) { return json.Marshal(b) }); err != nil {
				t.Fatal(err)
			}
			s := admin.Summary{Result: admin.Done}
			if err := watch.Judge(t.Context(), state, &s); err != nil || s.Result != step.want {
				t.Errorf("%+v: got %+v, %v", step, s, err)
			}
			<-time.After(AddonPatience)
		}
	})
}
