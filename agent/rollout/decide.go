package rollout

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
)

// Seen is what one server knows when it decides.
type Seen struct {
	Instance string
	Own      Report
	Runs     assets.Publication // the publication in Own
	Newest   assets.Publication // in the store; zero if unknown
	// Workers are the reports of the nodes that are no servers, by name. It is nil unless this server leads and has listed the Nodes.
	Workers map[string]Report
	Nodes   int // how many Nodes there are, masters included
	Limits  config.Rollout
}

const (
	// A server renews its report after renewAfter, and is left out after forgetAfter. Shorter times cost more writes. Longer ones let a
	// dead server hold a roll-out up for longer, unless its successor or EC2 shows that it is gone.
	renewAfter  = 2 * time.Minute
	forgetAfter = 10 * time.Minute

	maxListed = 20  // publications, besides those that a role needs
	maxRoles  = 100 // beyond it, workers' roles without nodes are forgotten, with their refusals
)

// decision is one call of Decide.
type decision struct {
	Record
	Seen
	now       time.Time
	candidate string
	members   map[string]map[string]Report // by role and node; a role is absent if its nodes are unknown
	answers   map[string]Answer
}

// Decide returns the next record, and the answers to the nodes' requests. It changes neither of its arguments.
func Decide(was Record, seen Seen, now time.Time) (Record, map[string]Answer) {
	d := &decision{Record: was.clone(), Seen: seen, now: now.UTC().Truncate(time.Second), answers: map[string]Answer{}}
	d.listPublications()
	d.listServers()
	d.listMembers()
	if v := d.Own.Refused; v != nil { // also while this server boots and is no member: that may outlast its turn
		d.refuse(v.Of, Refusal{Role: d.Own.Role, Why: v.Why, All: true})
	}

	roles := slices.Sorted(maps.Keys(d.members))
	for _, role := range roles {
		d.endTurns(role)
	}
	d.Cleared = d.serversDone()
	slices.SortStableFunc(roles, func(a, b string) int { return d.rank(a) - d.rank(b) })
	for _, role := range roles {
		d.advance(role)
		d.grantTurns(role)
		d.describe(role, was.Roles[role])
	}

	if d.signal() != was.signal() {
		d.Revision++
	}
	d.listPending()
	return d.Record, d.answers
}

// clone returns a copy that shares nothing that Decide changes.
func (r Record) clone() Record {
	roles, servers := map[string]Role{}, map[string]Report{}
	for name, role := range r.Roles {
		role.Turns, role.Tried = maps.Clone(role.Turns), slices.Clip(role.Tried)
		roles[name] = role
	}
	maps.Copy(servers, r.Servers)
	r.Roles, r.Servers, r.Publications = roles, servers, slices.Clone(r.Publications)
	return r
}

// signal summarises what nodes act on.
func (r Record) signal() string {
	text := fmt.Sprint(r.Candidate().ID, r.Cleared, len(r.Refusals(r.Candidate().Short())))
	for _, name := range slices.Sorted(maps.Keys(r.Roles)) {
		text += fmt.Sprint(name, r.Roles[name].Stable, r.Roles[name].State == Refused)
	}
	return text
}

// listPublications makes the store's newest publication the candidate, unless somebody has put an older manifest back.
func (d *decision) listPublications() {
	if d.Newest.ID != "" && d.Newest.ID != d.Candidate().ID && !d.Newest.Before(d.Candidate()) {
		d.Publications = slices.DeleteFunc(d.Publications, func(p Listed) bool { return p.ID == d.Newest.ID })
		d.Publications = append(d.Publications, Listed{Publication: d.Newest})
		for name, role := range d.Roles {
			role.Tried, role.Lost, role.Progress = nil, 0, role.Progress.restarted(d.now)
			d.Roles[name] = role
		}
	}
	if d.Runs.ID != "" && d.position(d.Runs.Short()) < 0 {
		d.Publications = slices.Insert(d.Publications, 0, Listed{Publication: d.Runs})
	}
	d.candidate = d.Candidate().Short()

	needed := map[string]bool{d.Runs.Short(): true}
	for _, role := range d.Roles {
		needed[role.Stable], needed[role.Booted] = true, true
	}
	for _, p := range d.Publications[max(0, len(d.Publications)-maxListed):] {
		needed[p.Short()] = true
	}
	d.Publications = slices.DeleteFunc(d.Publications, func(p Listed) bool { return !needed[p.Short()] })
}

// listServers saves this server's report, and forgets the servers that are gone.
func (d *decision) listServers() {
	// If no server has written for long, the store was down. The first one that is back must not forget the others.
	if !slices.ContainsFunc(slices.Collect(maps.Values(d.Servers)), func(r Report) bool { return d.now.Sub(r.Seen) < 2*renewAfter }) {
		for instance, r := range d.Servers {
			r.Seen = d.now
			d.Servers[instance] = r
		}
	}
	maps.DeleteFunc(d.Servers, func(instance string, r Report) bool {
		_, runs := d.running.Servers[instance]
		return instance != d.Instance && !runs && d.now.Sub(r.Seen) > renewAfter/4
	})

	if own := d.Own; own.Runs != "" || d.Servers[d.Instance].Runs == "" { // while the agent restarts, its last report stands
		own.Seen = d.Servers[d.Instance].Seen
		if d.now.Sub(own.Seen).Abs() >= renewAfter {
			own.Seen = d.now
		}
		d.Servers[d.Instance] = own
	}

	masters, reporting := 0, 0
	for instance, s := range d.running.Servers {
		if s.Kubernetes == "" {
			continue
		}
		masters++
		if _, reports := d.Servers[instance]; reports {
			reporting++
		}
	}
	d.Attended = masters > 0 && reporting == masters
}

// activeServers returns the reports of the servers that have booted and still report. The others stay listed, to show their release.
func (d *decision) activeServers() map[string]Report {
	active := maps.Clone(d.Servers)
	maps.DeleteFunc(active, func(instance string, r Report) bool {
		return r.Runs == "" || instance != d.Instance && d.now.Sub(r.Seen) > forgetAfter
	})
	return active
}

// listMembers groups the reports by role. A worker that claims a server's role gets no say in it.
func (d *decision) listMembers() {
	d.members = map[string]map[string]Report{}
	add := func(name string, r Report, server bool) {
		role := d.Roles[r.Role]
		if role.Server && !server {
			return
		}
		role.Server = server
		d.Roles[r.Role] = role
		if d.members[r.Role] == nil {
			d.members[r.Role] = map[string]Report{}
		}
		d.members[r.Role][name] = r
	}
	for name, r := range d.activeServers() {
		add(name, r, true)
	}
	for name, r := range d.Workers {
		add(name, r, false)
	}

	crowded := len(d.Roles) > maxRoles
	for name, role := range d.Roles {
		switch {
		case d.members[name] != nil, !role.Server && d.Workers == nil:
		case crowded && !role.Server:
			delete(d.Roles, name)
			for i, p := range d.Publications {
				d.Publications[i].Refusals = slices.DeleteFunc(slices.Clone(p.Refusals), func(r Refusal) bool { return r.Role == name })
			}
		default:
			d.members[name] = map[string]Report{}
		}
	}
}

// serversDone reports whether the servers run the candidate. Those that wait for a restart by hand hold nobody up.
func (d *decision) serversDone() bool {
	servers := d.activeServers()
	for _, r := range servers {
		if r.Runs != d.candidate && r.Held != HoldRestart {
			return false
		}
	}
	return len(servers) > 0 && !slices.ContainsFunc(d.Refusals(d.candidate), func(r Refusal) bool { return r.All && r.Role != "" })
}

// advance makes the oldest publication that a role's nodes run its stable one. The stable publication never moves backwards.
func (d *decision) advance(name string) {
	role := d.Roles[name]
	oldest := len(d.Publications)
	for _, r := range d.members[name] {
		if r.counts() {
			oldest = min(oldest, d.position(r.Runs))
		}
	}

	if oldest > d.position(role.Stable) && oldest < len(d.Publications) {
		next := d.Publications[oldest]
		refused := slices.ContainsFunc(next.Refusals, func(r Refusal) bool { return r.Role == name })
		early := !d.Paused.IsZero() || next.Short() == d.candidate && !role.Server && !d.Cleared
		if !refused && (!early || role.Server && role.Stable == "") {
			role.Stable = next.Short()
		}
	}
	for _, r := range d.members[name] {
		if r.Booted == role.Stable {
			role.Booted = role.Stable
		}
	}
	d.Roles[name] = role
}

// counts reports whether a roll-out waits for the node. One that is switched off takes its turn when it is back.
func (r Report) counts() bool { return !r.Silent && (!r.Released || r.Request != nil) }
