// Package decision computes the next roll-out record from the last record and the nodes' reports. It does no I/O and reads no clock.
//
// Decide has the steps in their order, and each step has a file: publications, members, refusals, turns, stuck nodes, stable
// publications, waves and progress.
package decision

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/rollout/record"
)

// Input is what one server knows when it decides.
type Input struct {
	Instance string
	Own      record.NodeReport
	Runs     assets.Publication // the publication in Own
	Storage  string             // versions.StorageOf that publication, if this server has an API server
	Newest   assets.Publication // in the store; zero if unknown
	// Workers are the workers' reports, by name. The map is nil unless this server leads and has listed the Nodes.
	Workers map[string]record.NodeReport
	Nodes   int // how many Nodes there are, masters included
	Limits  config.Rollout
	Dead    map[string]bool // the instances that gossip has lost
}

// maxRoles is the number of roles beyond which the record forgets the workers' roles that have no nodes, and their refusals.
const maxRoles = 100

// group is the reports of some nodes, by name.
type group map[string]record.NodeReport

func (g group) names() []string { return slices.Sorted(maps.Keys(g)) }

func (g group) count(is func(record.NodeReport) bool) (n int) {
	for _, r := range g {
		if is(r) {
			n++
		}
	}
	return n
}

// decision is one call of Decide.
type decision struct {
	record.Record
	Input
	now       time.Time
	candidate string
	members   map[string]group      // by role; a role is absent if its nodes are unknown
	kinds     map[record.Kind]group // the same nodes
	answers   map[string]record.Answer
}

// Decide returns the next record, and the answers to the nodes' requests. It changes neither of its arguments.
func Decide(was record.Record, seen Input, now time.Time) (record.Record, map[string]record.Answer) {
	d := &decision{Record: clone(was), Input: seen, now: now.UTC().Truncate(time.Second), answers: map[string]record.Answer{}}
	d.listPublications()
	d.forgetPublications()
	d.listServers()
	d.listMembers()
	d.listKinds()

	d.recordRefusals()
	roles := slices.Sorted(maps.Keys(d.members))
	for _, role := range roles {
		d.endTurns(role)
		d.noteUnrecovered(role)
	}
	d.advance()

	slices.SortStableFunc(roles, func(a, b string) int { return d.roleRank(a) - d.roleRank(b) })
	wave := d.newWave()
	for _, role := range roles {
		d.grantTurns(role, wave)
	}
	d.describe(was)
	d.markStable()

	if summary(d.Record) != summary(was) {
		d.Revision++
	}
	d.listRestarts()
	return d.Record, d.answers
}

// clone returns a copy that shares nothing that Decide changes.
func clone(r record.Record) record.Record {
	roles := map[string]record.Role{}
	for name, role := range r.Roles {
		role.Turns, role.Tried = writable(role.Turns), slices.Clip(role.Tried)
		role.Unrecovered, role.Deferred = writable(role.Unrecovered), writable(role.Deferred)
		roles[name] = role
	}
	r.Roles, r.Kinds, r.Servers, r.Publications = roles, writable(r.Kinds), writable(r.Servers), slices.Clone(r.Publications)
	return r
}

// writable returns a copy of a map that is never nil.
func writable[V any](m map[string]V) map[string]V {
	copied := make(map[string]V, len(m))
	maps.Copy(copied, m)
	return copied
}

// summary returns the parts of the record that nodes act on. A change of the summary raises the revision.
func summary(r record.Record) string {
	text := fmt.Sprint(r.Candidate().ID, r.Cleared, len(r.Refusals(r.Candidate().Short())))
	for _, name := range slices.Sorted(maps.Keys(r.Roles)) {
		text += fmt.Sprint(name, r.Roles[name].Stable, r.Roles[name].State == record.Refused)
	}
	return text
}
