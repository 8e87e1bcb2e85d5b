package rollout

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/versions"
)

var (
	older = assets.Publication{ID: "a"}
	newer = assets.Publication{ID: "b"}
)

// withServers returns a record in which the servers have just reported, and older is stable.
func withServers(now time.Time, servers map[string]Report) Record {
	r := Record{Publications: []Listed{{Publication: older}, {Publication: newer}}, Roles: map[string]Role{}, Servers: servers}
	r.running.Servers = map[string]versions.Server{}
	for name, report := range servers {
		report.Seen = now
		r.Servers[name], r.Roles[report.Role], r.running.Servers[name] = report, Role{Server: true, Stable: older.ID}, versions.Server{}
	}
	return r
}

// The healthy servers cannot restart while another is down, so that one goes first, whatever its role.
func TestServerThatIsDownGoesFirst(t *testing.T) {
	now, request := time.Now(), &Request{Publication: newer.ID}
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
		for _, lie := range []Report{{Role: role, Request: &Request{Publication: newer.ID}}, {Role: role, Refused: &Verdict{Publication: newer.ID, Why: "a lie"}}} {
			r, _ = Decide(r, Seen{Instance: "i-1", Own: r.Servers["i-1"], Workers: map[string]Report{"i-2": lie}}, now)
		}
	}

	if got := len(r.Refusals(newer.ID)); got == 0 || got > maxRoles {
		t.Errorf("the record has %d refusals, want 1 to %d", got, maxRoles)
	}
}

// decideAs lets a master that runs a publication decide, some time after the epoch of these tests.
func decideAs(r Record, own Report, newest assets.Publication, workers map[string]Report, after time.Duration) (Record, map[string]Answer) {
	seen := Seen{Instance: "i-1", Own: own, Newest: newest, Workers: workers, Nodes: len(workers), Limits: config.Default().Rollout}
	return Decide(r, seen, time.Unix(0, 0).Add(after))
}

func numbered(serial int) assets.Publication {
	return assets.Publication{ID: fmt.Sprint("publication", serial), Serial: serial}
}

func masterWith(p assets.Publication) Report { return Report{Role: "master", Runs: p.Short()} }

// The masters take a publication with a bad add-on at once, because it changes nothing on them. The operator has paused, and undoes it.
func TestNothingBecomesStableDuringAPause(t *testing.T) {
	r, _ := decideAs(Record{}, masterWith(numbered(1)), numbered(1), nil, 0)
	r.Paused = time.Unix(1, 0)
	r, _ = decideAs(r, masterWith(numbered(2)), numbered(2), nil, 0)
	r, _ = decideAs(r, masterWith(numbered(2)), numbered(3), nil, 0)
	if got := r.Roles["master"].Stable; got != numbered(1).Short() {
		t.Errorf("%s is stable, want the first publication", got)
	}
}

// A master that has stopped holds no roll-out up, and the record stays attended. Otherwise cut-off workers would go without turns.
func TestAStoppedMasterStillAttends(t *testing.T) {
	r := Record{Servers: map[string]Report{"i-2": {Role: "master", Runs: numbered(1).Short(), Seen: time.Unix(0, 0)}},
		running: versions.Record{Servers: map[string]versions.Server{"i-1": {Kubernetes: "1.37.2"}, "i-2": {Kubernetes: "1.37.2"}}}}
	for after := time.Duration(0); after < 2*forgetAfter; after += time.Minute {
		r, _ = decideAs(r, masterWith(numbered(2)), numbered(2), nil, after)
	}
	if !r.Attended || !r.Cleared {
		t.Errorf("attended: %t, cleared: %t, want both", r.Attended, r.Cleared)
	}
}

// A node asks for its turn and is then switched off. The next roll-out does not wait for it.
func TestAStoppedNodeKeepsNoTurn(t *testing.T) {
	asks := func(p assets.Publication) *Request { return &Request{Publication: p.Short()} }
	workers := map[string]Report{"off": {Role: "minion", Request: asks(numbered(1)), Silent: true, Down: true, Began: time.Unix(0, 0)}}
	r, _ := decideAs(Record{}, masterWith(numbered(1)), numbered(1), workers, 0)

	workers["on"] = Report{Role: "minion", Runs: numbered(1).Short(), Request: asks(numbered(2))}
	if _, answers := decideAs(r, masterWith(numbered(2)), numbered(2), workers, time.Hour); !answers["on"].Granted {
		t.Errorf("got %+v, want a turn", answers["on"])
	}
}

// Two masters have a new minor version, and the third has refused it. Only that publication has the assets that a successor needs.
func TestAServerMayBootWhatTheOthersRun(t *testing.T) {
	r := Record{Publications: []Listed{{Publication: numbered(1)}, {Publication: numbered(2), Refusals: []Refusal{{Why: "no", All: true}}}},
		Roles: map[string]Role{"master": {Stable: numbered(1).Short()}}, Servers: map[string]Report{"i-1": masterWith(numbered(2))}}
	got := choices(Memory{}, View{Newest: numbered(2), Record: r}, Self{Role: "master", Server: true})
	if want := []string{numbered(1).ID, numbered(2).ID}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A master that restarts to go back may boot for so long that it loses its turn. Its refusal must not wait for the end of that boot.
func TestRefusalCountsWhileTheServerBoots(t *testing.T) {
	now, request := time.Now(), &Request{Publication: newer.ID}
	asking := Report{Role: "master", Runs: older.ID, Request: request}
	booting := Report{Role: "master", Request: request, Refused: &Verdict{Publication: newer.ID, Why: "its scheduler exits"}}

	for name, servers := range map[string]map[string]Report{"listed": {"i-1": asking, "i-2": asking}, "forgotten": {"i-2": asking}} {
		r, _ := Decide(withServers(now, servers), Seen{Instance: "i-1", Own: booting}, now)
		_, answers := Decide(r, Seen{Instance: "i-2", Own: asking}, now)
		if !answers["i-2"].Refused {
			t.Errorf("%s: the next master hears %+v, want the refusal", name, answers["i-2"])
		}
	}
}

// The operator corrects a paused publication and resumes at once. The mistake must not be stable in between, or its add-ons are applied.
func TestWhatAPauseHeldIsSkipped(t *testing.T) {
	r, _ := decideAs(Record{}, masterWith(numbered(1)), numbered(1), nil, 0)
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
