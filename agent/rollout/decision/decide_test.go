package decision

import (
	"fmt"
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/rollout/record"
	"rekindle/agent/versions"
)

var (
	older = assets.Publication{ID: "a"}
	newer = assets.Publication{ID: "b"}
)

// withServers returns a record in which the servers have just reported, and older is stable.
func withServers(now time.Time, servers map[string]record.NodeReport) record.Record {
	r := record.Record{Publications: []record.Listed{{Publication: older}, {Publication: newer}}, Roles: map[string]record.Role{}, Servers: servers}
	r.Running.Servers = map[string]versions.Server{}
	for name, report := range servers {
		report.Seen = now
		r.Servers[name], r.Roles[report.Role], r.Running.Servers[name] = report, record.Role{Server: true, Stable: older.ID}, versions.Server{}
	}
	return r
}

// The healthy servers cannot restart while another is down, so that one goes first, whatever its role.
func TestServerThatIsDownGoesFirst(t *testing.T) {
	now, request := time.Now(), &record.Request{Publication: newer.ID}
	was := withServers(now, map[string]record.NodeReport{
		"i-1": {Role: "etcd", Runs: older.ID, Request: request},
		"i-2": {Role: "master", Runs: older.ID, Request: request, Down: true},
	})

	_, answers := Decide(was, Input{Instance: "i-1", Own: was.Servers["i-1"]}, now)
	if answers["i-1"].Granted || !answers["i-2"].Granted {
		t.Errorf("the answers are %+v, want a turn for i-2 alone", answers)
	}
}

// No server can renew its report while the store is down. One that stays silent afterwards is forgotten as usual.
func TestOutageOfTheStoreForgetsNoServer(t *testing.T) {
	now := time.Now()
	r := withServers(now, map[string]record.NodeReport{"i-1": {Role: "master", Runs: newer.ID}, "i-2": {Role: "master", Runs: older.ID}})
	seen := Input{Instance: "i-1", Own: r.Servers["i-1"]}

	back := now.Add(2 * record.ForgetAfter)
	for passed := time.Duration(0); passed < 2*record.ForgetAfter; passed += time.Minute {
		r, _ = Decide(r, seen, back.Add(passed))
		if done, want := r.Cleared || r.Roles["master"].Stable == newer.ID, passed > record.ForgetAfter; done != want {
			t.Fatalf("%s after the outage the masters are done: %v, want %v", passed, done, want)
		}
	}
}

// A worker whose tags name no role can claim a new one again and again, and gets a turn in each.
func TestInventedRolesDoNotFillTheRecord(t *testing.T) {
	now := time.Now()
	r := withServers(now, map[string]record.NodeReport{"i-1": {Role: "master", Runs: newer.ID}})
	for i := range 2 * maxRoles {
		role := fmt.Sprint("role-", i)
		for _, lie := range []record.NodeReport{{Role: role, Request: &record.Request{Publication: newer.ID}}, {Role: role, Refused: &record.NodeRefusal{Publication: newer.ID, Why: "a lie"}}} {
			r, _ = Decide(r, Input{Instance: "i-1", Own: r.Servers["i-1"], Workers: map[string]record.NodeReport{"i-2": lie}}, now)
		}
	}

	if got := len(r.Refusals(newer.ID)); got == 0 || got > maxRoles {
		t.Errorf("the record has %d refusals, want 1 to %d", got, maxRoles)
	}
}

// decideAs lets a master that runs a publication decide, some time after the epoch of these tests.
func decideAs(r record.Record, own record.NodeReport, newest assets.Publication, workers map[string]record.NodeReport, after time.Duration) (record.Record, map[string]record.Answer) {
	seen := Input{Instance: "i-1", Own: own, Newest: newest, Workers: workers, Nodes: len(workers), Limits: config.Default().Rollout}
	return Decide(r, seen, time.Unix(0, 0).Add(after))
}

func numbered(serial int) assets.Publication {
	return assets.Publication{ID: fmt.Sprint("publication", serial), Serial: serial}
}

func masterWith(p assets.Publication) record.NodeReport {
	return record.NodeReport{Role: "master", Runs: p.Short()}
}

// The masters take a publication with a bad add-on at once, because it changes nothing on them. The operator has paused, and undoes it.
func TestNothingBecomesStableDuringAPause(t *testing.T) {
	r, _ := decideAs(record.Record{}, masterWith(numbered(1)), numbered(1), nil, 0)
	r.Paused = time.Unix(1, 0)
	r, _ = decideAs(r, masterWith(numbered(2)), numbered(2), nil, 0)
	r, _ = decideAs(r, masterWith(numbered(2)), numbered(3), nil, 0)
	if got := r.Roles["master"].Stable; got != numbered(1).Short() {
		t.Errorf("%s is stable, want the first publication", got)
	}
}

// A master that has stopped holds no roll-out up, and the record stays attended. Otherwise cut-off workers would go without turns.
func TestAStoppedMasterStillAttends(t *testing.T) {
	r := record.Record{Servers: map[string]record.NodeReport{"i-2": {Role: "master", Runs: numbered(1).Short(), Seen: time.Unix(0, 0)}},
		Running: versions.Record{Servers: map[string]versions.Server{"i-1": {Kubernetes: "1.37.2"}, "i-2": {Kubernetes: "1.37.2"}}}}
	for after := time.Duration(0); after < 2*record.ForgetAfter; after += time.Minute {
		r, _ = decideAs(r, masterWith(numbered(2)), numbered(2), nil, after)
	}
	if !r.Attended || !r.Cleared {
		t.Errorf("attended: %t, cleared: %t, want both", r.Attended, r.Cleared)
	}
}

// A node asks for its turn and is then switched off. The next roll-out does not wait for it.
func TestAStoppedNodeKeepsNoTurn(t *testing.T) {
	asks := func(p assets.Publication) *record.Request { return &record.Request{Publication: p.Short()} }
	workers := map[string]record.NodeReport{"off": {Role: "minion", Request: asks(numbered(1)), Silent: true, Down: true, Began: time.Unix(0, 0)}}
	r, _ := decideAs(record.Record{}, masterWith(numbered(1)), numbered(1), workers, 0)

	workers["on"] = record.NodeReport{Role: "minion", Runs: numbered(1).Short(), Request: asks(numbered(2))}
	if _, answers := decideAs(r, masterWith(numbered(2)), numbered(2), workers, time.Hour); !answers["on"].Granted {
		t.Errorf("got %+v, want a turn", answers["on"])
	}
}

// A master that restarts to go back may boot for so long that it loses its turn. Its refusal must not wait for the end of that boot.
func TestRefusalCountsWhileTheServerBoots(t *testing.T) {
	now, request := time.Now(), &record.Request{Publication: newer.ID}
	asking := record.NodeReport{Role: "master", Runs: older.ID, Request: request}
	booting := record.NodeReport{Role: "master", Request: request, Refused: &record.NodeRefusal{Publication: newer.ID, Why: "its scheduler exits"}}

	for name, servers := range map[string]map[string]record.NodeReport{"listed": {"i-1": asking, "i-2": asking}, "forgotten": {"i-2": asking}} {
		r, _ := Decide(withServers(now, servers), Input{Instance: "i-1", Own: booting}, now)
		_, answers := Decide(r, Input{Instance: "i-2", Own: asking}, now)
		if !answers["i-2"].Refused {
			t.Errorf("%s: the next master hears %+v, want the refusal", name, answers["i-2"])
		}
	}
}

// The operator corrects a paused publication and resumes at once. The mistake must not be stable in between, or its add-ons are applied.
func TestWhatAPauseHeldIsSkipped(t *testing.T) {
	r, _ := decideAs(record.Record{}, masterWith(numbered(1)), numbered(1), nil, 0)
	r.Paused = time.Unix(1, 0)
	r, _ = decideAs(r, masterWith(numbered(2)), numbered(2), nil, 0)
	r.Paused = time.Time{}
	for _, step := range []struct{ runs, stable int }{{2, 1}, {3, 3}} {
		r, _ = decideAs(r, masterWith(numbered(step.runs)), numbered(3), nil, 0)
		if got := r.Roles["master"].Stable; got != numbered(step.stable).Short() {
			t.Errorf("the master runs publication %d and %s is stable, want publication %d", step.runs, got, step.stable)
		}
	}
}
