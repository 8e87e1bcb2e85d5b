package rollout

import (
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/running"
)

var (
	older = assets.Publication{ID: "a"}
	newer = assets.Publication{ID: "b"}
)

// withServers returns a record in which the servers have just reported, and older is stable.
func withServers(now time.Time, servers map[string]Report) Record {
	r := Record{Publications: []Listed{{Publication: older}, {Publication: newer}}, Roles: map[string]Role{}, Servers: servers}
	r.running.Servers = map[string]running.Server{}
	for name, report := range servers {
		report.Seen = now
		r.Servers[name], r.Roles[report.Role], r.running.Servers[name] = report, Role{Server: true, Stable: older.ID}, running.Server{}
	}
	return r
}

// The healthy servers cannot restart while another is down, so that one goes first, whatever its role.
func TestServerThatIsDownGoesFirst(t *testing.T) {
	now, request := time.Now(), &Request{Of: newer.ID}
	was := withServers(now, map[string]Report{
		"i-1": {Role: "etcd", Runs: older.ID, Request: request},
		"i-2": {Role: "master", Runs: older.ID, Request: request, Down: true},
	})

	_, answers := Decide(was, Seen{Instance: "i-1", Own: was.Servers["i-1"]}, now)
	if answers["i-1"].Granted || !answers["i-2"].Granted {
		t.Errorf("the answers are %+v, want a turn for i-2 alone", answers)
	}
}
