package admin

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
	"rekindle/internal/human"
)

const (
	// staleAfter is how long no server may renew its report before the record counts as out of date. Servers renew every two minutes.
	staleAfter = 10 * time.Minute
	// unusableFor is how long a role may be unusable before the roll-out counts as failed. Less fails pipelines over one lost request.
	unusableFor = time.Minute
)

// The values of Summary.Result.
const (
	Done    = "done"
	Failed  = "failed"
	Pending = "pending"
)

// Summary is the output of `rekindle rollout status`. Its comments become docs/reference/cluster-status.md, and fields
// are only ever added.
type Summary struct {
	// Result is `done` (every role is `stable` or `empty`, and a master is up), `failed` (a role is `refused`, or `unusable`
	// for over a minute) or `pending`; always `pending` until `seen` is true.
	Result    string             `json:"result"`
	Newest    assets.Publication `json:"newest,omitzero"`    // the store's newest publication
	Candidate assets.Publication `json:"candidate,omitzero"` // the newest publication that the masters have seen
	Seen      bool               `json:"seen"`               // the candidate is the store's newest publication
	Paused    time.Time          `json:"paused,omitzero"`    // since when roll-outs are paused, if they are
	Roles     []Role             `json:"roles"`              // how far each role is with the candidate
	Kinds     []Kind             `json:"kinds"`              // how far each kind of node is: each role, pool and architecture
	Refusals  []Refusal          `json:"refusals"`           // why nodes went back from the candidate
	Notes     []Note             `json:"notes"`              // why the rest may be incomplete or out of date
}

// Role is how far one role is with the candidate.
type Role struct {
	Role string `json:"role"` // the role's name
	// State is `stable`, `waiting` (no node has had a turn), `trying` (the canary has), `rolling`, `held` (by a pause, the
	// window or `rollout.mode`), `unusable`, `refused` or `empty` (no node reports).
	State      record.State       `json:"state"`
	Since      time.Time          `json:"since,omitzero"`  // when it last made progress
	Stable     assets.Publication `json:"stable,omitzero"` // the last publication that was stable for all its kinds with nodes
	Done       int                `json:"done"`            // how many nodes run the candidate
	Waiting    int                `json:"waiting"`         // how many do not
	Unreported int                `json:"released"`        // how many have not reported: the Node is new, or no agent runs there
	Turns      []Turn             `json:"turns"`           // the nodes that may restart now
	Next       []string           `json:"next"`            // up to ten nodes that wait
	Why        string             `json:"why,omitempty"`   // why they wait
}

// Turn names a node that may restart now.
type Turn struct {
	Node        string    `json:"node"`         // the node's name
	Since       time.Time `json:"since"`        // when it got its turn
	Publication string    `json:"of,omitempty"` // the publication's short ID; absent for a restart with another cause
}

// Refusal says that a node went back from a publication.
type Refusal struct {
	Role string `json:"role,omitempty"` // the role of the node that went back
	All  bool   `json:"all"`            // the refusal binds all roles
	Why  string `json:"why"`            // the node's reason
}

// Note is a reason why the roles may not show the whole truth.
type Note struct {
	// Reason is `AddonsPending`, `AddonFailed`, `NoRecord`, `RecordDamaged`, `NoManifest`, `PutBack`, `NotSeen`, `NoServer`
	// (masters still boot), `OutOfDate` (no master has reported for 10 minutes) or `Unattended` (not every master takes
	// part).
	Reason  string `json:"reason"`
	Message string `json:"message"` // the reason in words
}

// Summarise describes the roll-out. Nodes wrote the record's texts, so it removes their control characters.
func (s State) Summarise(now time.Time) Summary {
	r := s.Record
	sum := Summary{Newest: s.Newest.Publication, Candidate: r.Candidate(), Seen: s.seen(), Paused: r.Paused,
		Roles: []Role{}, Kinds: s.kinds(), Refusals: s.refusals(r.Candidate().Short()), Notes: s.notes(now)}

	for _, name := range slices.Sorted(maps.Keys(r.Roles)) {
		from := r.Roles[name]
		role := Role{Role: human.OneLine(name), State: record.State(human.OneLine(string(from.State))), Since: from.Since,
			Stable: r.Find(from.Stable).Publication, Done: from.Done, Waiting: from.Waiting, Unreported: from.Unreported,
			Turns: []Turn{}, Next: []string{}, Why: human.OneLine(from.Why)}
		for _, node := range slices.Sorted(maps.Keys(from.Turns)) {
			role.Turns = append(role.Turns, Turn{Node: human.OneLine(node), Since: from.Turns[node].Since, Publication: human.OneLine(from.Turns[node].Publication)})
		}
		for _, node := range from.Next {
			if _, hasTurn := from.Turns[node]; !hasTurn {
				role.Next = append(role.Next, human.OneLine(node))
			}
		}
		sum.Roles = append(sum.Roles, role)
	}

	sum.Result = s.result(now)
	return sum
}

// result judges the newest publication. Until the servers have seen it, the roles' states are about an earlier one.
func (s State) result(now time.Time) string {
	if !s.seen() {
		return Pending
	}

	done := len(s.Record.Servers) > 0 && len(s.missingServers()) == 0 // a first master lists the publication while it still boots
	for _, role := range s.Record.Roles {
		staysUnusable := role.State == record.Unusable && now.Sub(role.Since) > unusableFor
		if role.State == record.Refused || staysUnusable {
			return Failed
		}
		done = done && (role.State == record.Stable || role.State == record.Empty)
	}
	if done {
		return Done
	}
	return Pending
}

// missingServers returns the servers' roles if all of them are empty. One empty role may have been given up.
func (s State) missingServers() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(s.Record.Roles)) {
		role := s.Record.Roles[name]
		if role.Server && role.State != record.Empty {
			return nil
		}
		if role.Server {
			names = append(names, human.OneLine(name))
		}
	}
	if len(names) == 0 && len(s.Record.Servers) > 0 { // a role is listed when its first node has booted
		return []string{"master"}
	}
	return names
}

func (s State) refusals(id string) []Refusal {
	all := []Refusal{}
	for _, r := range s.Record.Refusals(id) {
		all = append(all, Refusal{Role: human.OneLine(r.Role), All: r.All, Why: human.OneLine(r.Why)})
	}
	return all
}

// notes lists what limits the record's worth.
func (s State) notes(now time.Time) []Note {
	r := s.Record
	switch {
	case s.Damaged != nil:
		return []Note{{"RecordDamaged", human.OneLine(s.Damaged.Error()) + "; a running master replaces it"}}
	case len(r.Publications) == 0 && len(r.Servers) == 0:
		return []Note{{"NoRecord", "no master has recorded a roll-out: none has run yet"}}
	}

	notes := []Note{}
	switch {
	case s.seen():
	case s.Newest.ID == "":
		notes = append(notes, Note{"NoManifest", "the store has lost its manifest: run `rekindle publish`"})
	case s.putBack():
		notes = append(notes, Note{"PutBack", "an old manifest was put back, and the masters ignore it; `rekindle rollout retry` rolls its files out"})
	default:
		notes = append(notes, Note{"NotSeen", "no master has seen the newest publication yet; if this lasts, run `rekindle status` on a master"})
	}

	var renewed time.Time
	for _, report := range r.Servers {
		if report.Seen.After(renewed) {
			renewed = report.Seen
		}
	}
	if now.Sub(renewed) > staleAfter {
		since := cmp.Or(human.When(!renewed.IsZero(), "since "+human.Time(renewed)), "yet")
		notes = append(notes, Note{"OutOfDate", "the record is out of date: no master has reported " + since + "; run `rekindle status` on a master"})
	}

	if missing := s.missingServers(); len(missing) > 0 {
		notes = append(notes, Note{"NoServer", "no " + strings.Join(missing, " or ") + " node has come up yet; if this lasts, run `rekindle status` on one"})
	}

	hasWorkers := func(role record.Role) bool { return !role.Server && role.Done+role.Waiting+role.Unreported > 0 }
	if !r.Attended && slices.ContainsFunc(slices.Collect(maps.Values(r.Roles)), hasWorkers) {
		notes = append(notes, Note{"Unattended", "a master still boots, so the other nodes' rows may be out of date"})
	}
	return notes
}
