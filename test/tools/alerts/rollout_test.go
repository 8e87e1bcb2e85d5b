package alerts

import (
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/status"
)

// rolloutAlerts is the name prefix of the roll-out alerts.
const rolloutAlerts = "RekindleRollout"

// Two masters export the same roles, and each alert fires once.
func TestRolloutAlerts(t *testing.T) {
	rules := readRules(t)
	for _, tc := range []struct {
		name           string
		master, minion string // their states
		moves          string // the role that makes progress
		minutes        int
		fires          []string
	}{
		{"stable", "stable", "stable", "", 70, nil},
		{"refused", "refused", "refused", "", 1, []string{"RekindleRolloutRefused"}},
		{"briefly unusable", "stable", "unusable", "", 14, nil},
		{"unusable", "unusable", "waiting", "", 70, []string{"RekindleRolloutUnusable"}},
		{"slow", "stable", "rolling", "minion", 70, nil},
		{"not stuck yet", "stable", "rolling", "", 60, nil},
		{"stuck rolling", "stable", "rolling", "", 70, []string{"RekindleRolloutStuck"}},
		{"stuck waiting", "stable", "waiting", "", 70, []string{"RekindleRolloutStuck"}},
		{"a master is stuck trying", "trying", "waiting", "", 70, []string{"RekindleRolloutStuck"}},
		{"masters are stuck waiting", "waiting", "waiting", "", 70, []string{"RekindleRolloutStuck"}},
		{"masters are held", "held", "waiting", "", 70, nil},
		{"masters are slow", "rolling", "waiting", "master", 70, nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, masters := newPrometheus(rules), []*node{master(t, "10.0.1.5:3989"), master(t, "10.0.2.5:3989")}
				since := map[string]time.Time{"master": time.Now(), "minion": time.Now()}
				for range tc.minutes {
					since[tc.moves] = time.Now()
					for _, n := range masters {
						n.recorder.Applied("9f86d081", time.Second)
						n.recorder.SetRollout(status.Rollout{Roles: []status.RolloutRole{
							{Role: "master", State: tc.master, Since: since["master"]}, {Role: "minion", State: tc.minion, Since: since["minion"]},
						}})
						p.scrape(t, n)
					}
					p.evaluate(t)
					time.Sleep(time.Minute)
				}

				p.check(t, time.Duration(tc.minutes)*time.Minute, tc.fires)
				if len(p.active) > 1 {
					t.Errorf("active are %v, want at most one", p.active)
				}
			})
		})
	}
}
