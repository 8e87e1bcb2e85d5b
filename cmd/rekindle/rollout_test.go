package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/statustest"
	"rekindle/agent/store"
	"rekindle/operator/rollout/admin"
)

var update = flag.Bool("update", false, "write the golden files")

func TestRolloutStatus(t *testing.T) {
	now := time.Date(2026, 3, 14, 9, 0, 0, 0, time.UTC)
	publication := func(serial int) assets.Publication {
		return assets.Publication{ID: strings.Repeat(fmt.Sprint(serial, "a"), 32), Serial: serial, Time: now.Add(time.Duration(serial-9) * time.Hour)}
	}
	old, candidate := publication(6), publication(7)
	minions := func(s *admin.State, state record.State, since time.Duration, why string) {
		s.Record.Roles["minion"] = record.Role{Stable: old.Short(),
			Progress: record.Progress{State: state, Since: now.Add(-since), Waiting: 2, Next: []string{"node-a", "node-\x1b[2Jb"}, Why: why}}
	}
	refuse := func(s *admin.State) {
		minions(s, record.Refused, time.Minute, "")
		s.Record.Publications[1].Refusals = []record.Refusal{{Role: "minion", Why: "node-a: kube-proxy\x1b[2J\ncrashes"}}
	}

	var all bytes.Buffer
	for _, tc := range []struct {
		name string
		edit func(*admin.State)
		code int
	}{
		{"stable", func(*admin.State) {}, 0},
		{"an empty role is behind", func(s *admin.State) {
			s.Record.Roles["gpu"] = record.Role{Stable: old.Short(), Progress: record.Progress{State: record.Empty, Since: now, Unreported: 4}}
		}, 0},
		{"pools", func(s *admin.State) {
			s.Record.Kinds = map[string]record.KindEntry{}
			for pool, standing := range map[string]record.KindEntry{
				"general": {Stable: candidate.Short(), Progress: record.Progress{State: record.Stable, Done: 3}},
				"gpu":     {Stable: old.Short(), Progress: record.Progress{State: record.Untried}},
				"night":   {Stable: candidate.Short(), Progress: record.Progress{State: record.Untried}},
			} {
				standing.Kind = record.Kind{Role: "minion", Pool: pool, Arch: "amd64"}
				s.Record.Kinds[standing.String()] = standing
			}
		}, 0},
		{"trying", func(s *admin.State) {
			minions(s, record.Trying, 0, "other nodes have their turn")
			role := s.Record.Roles["minion"]
			role.Turns = map[string]record.Turn{"node-a": {Since: now.Add(-20 * time.Second)}}
			s.Record.Roles["minion"] = role
		}, 3},
		{"paused", func(s *admin.State) { minions(s, record.Held, 0, "roll-outs are paused"); s.Record.Paused = now }, 3},
		{"refused", refuse, 1},
		{"a correction is not seen yet", func(s *admin.State) { refuse(s); s.Newest.Publication = publication(8) }, 3},
		{"briefly unusable", func(s *admin.State) { minions(s, record.Unusable, time.Minute, "node-a: no such\a secret") }, 3},
		{"unusable", func(s *admin.State) { minions(s, record.Unusable, 61*time.Second, "node-a: no such secret") }, 1},
		{"put back", func(s *admin.State) { s.Newest.Publication = old }, 3},
		{"out of date and unattended", func(s *admin.State) {
			s.Record.Servers["i-1"], s.Record.Attended = record.NodeReport{Seen: now.Add(-11 * time.Minute)}, false
		}, 0},
		{"the first master boots", func(s *admin.State) { s.Record.Servers, s.Record.Roles = nil, nil }, 3},
		{"all masters are replaced", func(s *admin.State) {
			s.Record.Roles["master"] = record.Role{Server: true, Stable: candidate.Short(), Progress: record.Progress{State: record.Empty, Since: now}}
		}, 3},
		{"held, and a node still goes back", func(s *admin.State) {
			minions(s, record.Held, 0, "changes are applied in the window 02:00-05:00")
			role := s.Record.Roles["minion"]
			role.Turns = map[string]record.Turn{"node-a": {Publication: old.Short(), Since: now.Add(-time.Minute)}}
			s.Record.Roles["minion"] = role
		}, 3},
		{"no record", func(s *admin.State) { s.Record = record.Record{} }, 3},
	} {
		stable := record.Progress{State: record.Stable, Since: now.Add(-5 * time.Minute), Done: 3}
		state := admin.State{Newest: assets.Entry{Publication: candidate}, Record: record.Record{
			Attended:     true,
			Publications: []record.Listed{{Publication: old}, {Publication: candidate}},
			Servers:      map[string]record.NodeReport{"i-1": {Seen: now}},
			Roles: map[string]record.Role{
				"master": {Server: true, Stable: candidate.Short(), Progress: stable},
				"minion": {Stable: candidate.Short(), Progress: stable},
			},
		}}
		tc.edit(&state)

		summary := state.Summarise(now)
		if got := rolloutExitCodes[summary.Result]; got != tc.code {
			t.Errorf("%s: exit code %d, want %d", tc.name, got, tc.code)
		}
		fmt.Fprintf(&all, "=== %s\n", tc.name)
		printRollout(&all, summary, "s3://b/prod", now)
		if tc.name == "refused" {
			_ = printJSON(&all, summary)
		}
	}
	statustest.Golden(t, "rollout-status.txt", all.Bytes(), *update)
}

func TestAwaitRollout(t *testing.T) {
	outage := errors.New("503 SlowDown")
	for _, tc := range []struct {
		name   string
		looks  []any // results or errors; the last one repeats
		result string
		err    error
		took   time.Duration
		lines  int
	}{
		{"outlasts an outage", []any{admin.Pending, admin.Pending, outage, outage, admin.Done}, admin.Done, nil, 8 * time.Second, 3},
		{"fails", []any{admin.Pending, admin.Failed}, admin.Failed, nil, 2 * time.Second, 2},
		{"times out with the last state", []any{admin.Pending, outage}, admin.Pending, nil, time.Minute, 3},
		{"never reads the store", []any{outage}, "", outage, time.Minute, 2},
		{"is denied", []any{store.ErrDenied}, "", store.ErrDenied, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			start, looks := time.Now(), 0
			look := func(context.Context) (admin.Summary, error) {
				next := tc.looks[min(looks, len(tc.looks)-1)]
				looks++
				result, _ := next.(string)
				err, _ := next.(error)
				return admin.Summary{Result: result, Notes: []admin.Note{{Message: result}}}, err
			}

			var log strings.Builder
			got, err := awaitRollout(t.Context(), look, time.Minute, &log)
			took := time.Since(start)
			if got.Result != tc.result || !errors.Is(err, tc.err) || took != tc.took || strings.Count(log.String(), "\n") != tc.lines {
				t.Errorf("got %q, %v after %s, and the log\n%swant %+v", got.Result, err, took, &log, tc)
			}
		})
	}
}
