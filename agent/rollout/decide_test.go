package rollout

import (
	"fmt"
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

// No server can renew its report while the store is down. One that stays silent afterwards is forgotten as usual.
func TestOutageOfTheStoreForgetsNoServer(t *testing.T) {
	now := time.Now()
	r := withServers(now, map[string]Report{"i-1": {Role: "master", Runs: newer.ID}, "i-2": {Role: "master", Runs: older.ID}})
	seen := Seen{Instance: "i-1", Own: r.Servers["i-1"]}

	back := now.Add(2 * forgetAfter)
	for passed := time.Duration(0); passed < 2*forgetAfter; passed += time.Minute {
		r, _ = Decide(r, seen, back.Add(passed))
		if done, want := r.Cleared || r.Roles["master"].Stable == newer.ID, passed > forgetAfter; done != want {
			t.Fatalf("%s after the outage the masters are done: %v, want %v", passed, done, want)
		}
	}
}

// A worker whose tags name no role can claim a new one again and again, and gets a turn in each.
func TestInventedRolesDoNotFillTheRecord(t *testing.T) {
	now := time.Now()
	r := withServers(now, map[string]Report{"i-1": {Role: "master", Runs: newer.ID}})
	for i := range 2 * maxRoles {
		role := fmt.Sprint("role-", i)
		for _, lie := range []Report{{Role: role, Request: &Request{Of: newer.ID}}, {Role: role, Refused: &Verdict{Of: newer.ID, Why: "a lie"}}} {
			r, _ = Decide(r, Seen{Instance: "i-1", Own: r.Servers["i-1"], Workers: map[string]Report{"i-2": lie}}, now)
		}
	}

	if got := len(r.Refusals(newer.ID)); got == 0 || got > maxRoles {
		t.Errorf("the record has %d refusals, want 1 to %d", got, maxRoles)
	}
}
