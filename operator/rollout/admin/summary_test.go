package admin

import (
	"slices"
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout"
)

func TestRollOutIsDoneOnlyWithAServerThatHasBooted(t *testing.T) {
	server := func(state rollout.State) (role rollout.Role) {
		role.Server, role.State = true, state
		return role
	}
	worker := server(rollout.Stable)
	worker.Server = false

	for name, c := range map[string]struct {
		roles map[string]rollout.Role
		want  string
	}{
		"the first master still boots": {want: Pending},
		"only workers":                 {roles: map[string]rollout.Role{"minion": worker}, want: Pending},
		"all masters were lost":        {roles: map[string]rollout.Role{"master": server(rollout.Empty), "minion": worker}, want: Pending},
		"one role was given up":        {roles: map[string]rollout.Role{"master": server(rollout.Stable), "etcd": server(rollout.Empty)}, want: Done},
	} {
		now, first := time.Now(), assets.Publication{ID: "0123456789abcdef"}
		s := State{Newest: assets.Entry{Publication: first}, Record: rollout.Record{Roles: c.roles,
			Publications: []rollout.Listed{{Publication: first}}, Servers: map[string]rollout.Report{"i-1": {Seen: now}}}}

		got := s.Summarise(now)
		explained := slices.ContainsFunc(got.Notes, func(n Note) bool { return n.Reason == "NoServer" })
		if got.Result != c.want || explained != (c.want == Pending) {
			t.Errorf("%s: got %s with the notes %v, want %s", name, got.Result, got.Notes, c.want)
		}
	}
}
