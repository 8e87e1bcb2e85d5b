package admin

import (
	"slices"
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
)

func TestRollOutIsDoneOnlyWithAServerThatHasBooted(t *testing.T) {
	server := func(state record.State) (role record.Role) {
		role.Server, role.State = true, state
		return role
	}
	worker := server(record.Stable)
	worker.Server = false

	for name, c := range map[string]struct {
		roles map[string]record.Role
		want  string
	}{
		"the first master still boots": {want: Pending},
		"only workers":                 {roles: map[string]record.Role{"minion": worker}, want: Pending},
		"all masters were lost":        {roles: map[string]record.Role{"master": server(record.Empty), "minion": worker}, want: Pending},
		"one role was given up":        {roles: map[string]record.Role{"master": server(record.Stable), "etcd": server(record.Empty)}, want: Done},
	} {
		now, first := time.Now(), assets.Publication{ID: "0123456789abcdef"}
		s := State{Newest: assets.Entry{Publication: first}, Record: record.Record{Roles: c.roles,
			Publications: []record.Listed{{Publication: first}}, Servers: map[string]record.NodeReport{"i-1": {Seen: now}}}}

		got := s.Summarise(now)
		explained := slices.ContainsFunc(got.Notes, func(n Note) bool { return n.Reason == "NoServer" })
		if got.Result != c.want || explained != (c.want == Pending) {
			t.Errorf("%s: got %s with the notes %v, want %s", name, got.Result, got.Notes, c.want)
		}
	}
}
