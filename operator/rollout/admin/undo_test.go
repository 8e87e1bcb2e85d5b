package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// past is a store whose publications each have one version of Kubernetes, and the records that masters would write.
type past struct {
	*testing.T
	target *store.Dir
	record record.Record
	runs   versions.Record
}

func newPast(t *testing.T, versions ...string) *past {
	t.Helper()
	p := &past{T: t, target: store.NewDir(t.TempDir()), record: record.Record{Version: 1, Roles: map[string]record.Role{}}}
	for _, version := range versions {
		dir := t.TempDir()
		p.must(os.WriteFile(filepath.Join(dir, "cluster.yaml"), fmt.Appendf(nil, "kubernetes: {version: %s}", version), 0o644))
		p.must(os.WriteFile(filepath.Join(dir, "kubelet-"+version), []byte(version), 0o644))
		result, err := assets.Publish(t.Context(), assets.PublishOptions{Dir: dir, Target: p.target})
		p.must(err)
		p.record.Publications = append(p.record.Publications, record.Listed{Publication: result.Publication})
	}
	return p
}

func (p *past) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *past) listed(serial int) *record.Listed {
	if serial == 0 {
		return &record.Listed{}
	}
	return &p.record.Publications[serial-1]
}

func (p *past) undo() Undo { return p.undoTo("") }

func (p *past) undoTo(name string) Undo {
	p.Helper()
	for key, record := range map[string]any{storekey.Rollout: p.record, storekey.Running: p.runs} {
		data, err := json.Marshal(record)
		_, errPut := p.target.Put(p.Context(), key, data, "")
		p.must(errors.Join(err, errPut))
	}

	state, err := Read(p.Context(), p.target)
	p.must(err)
	u, err := state.PlanUndo(p.Context(), name)
	p.must(err)
	return u
}

func TestUndoGoesToTheLastStablePublication(t *testing.T) {
	for name, tc := range map[string]struct {
		marked, healthy                []int
		minions, booted, refused, want int
	}{
		"the newest is under way":          {marked: []int{1, 2}, minions: 2, want: 2},
		"the newest is stable":             {marked: []int{1, 2, 5}, minions: 5, want: 2},
		"one was refused later":            {marked: []int{1, 2, 5}, minions: 5, refused: 2, want: 1},
		"one has the newest's files":       {marked: []int{2, 3, 5}, minions: 5, want: 2},
		"only the masters ran one":         {marked: []int{1, 5}, healthy: []int{1, 4, 5}, minions: 5, want: 1},
		"the marks begin with the newest":  {marked: []int{5}, healthy: []int{1, 2, 5}, minions: 5, want: 2},
		"no marks, and minions are behind": {healthy: []int{1, 4, 5}, minions: 1, want: 1},
		"no marks, and one was booted":     {minions: 5, booted: 2, want: 2},
		"no roll-out record":               {healthy: []int{1, 2, 5}, want: 2},
	} {
		p := newPast(t, "1.36.1", "1.36.2", "1.36.3", "1.36.4", "1.36.3")
		for _, serial := range tc.marked {
			p.listed(serial).WasStable = true
		}
		for _, serial := range tc.healthy {
			p.runs.Healthy = append(p.runs.Healthy, p.listed(serial).ID)
		}
		p.listed(tc.refused).Refusals = []record.Refusal{{Role: "minion", Why: "broken"}}
		p.record.Roles["master"] = record.Role{Server: true, Stable: p.listed(5).Short()}
		p.record.Roles["minion"] = record.Role{Stable: p.listed(tc.minions).Short(), Booted: p.listed(tc.booted).Short()}
		if tc.minions == 0 {
			p.record = record.Record{}
		}

		if got := p.undo().Serial; got != tc.want {
			t.Errorf("%s: got publication %d, want %d", name, got, tc.want)
		}
	}
}

func TestUndoKeepsTheAssetsOfALaterMinorVersion(t *testing.T) {
	for _, tc := range []struct {
		published, runs string
		inTurn, kept    bool
	}{
		{published: "1.37.2", runs: "1.37.2", kept: true},
		{published: "1.37.2", runs: "1.36.1", inTurn: true, kept: true},
		{published: "1.37.2", runs: "1.36.1"},
		{published: "1.36.2", runs: "1.36.2"},
	} {
		p := newPast(t, "1.36.1", tc.published)
		p.listed(1).WasStable = true
		p.runs.Servers = map[string]versions.Server{"i-1": {Kubernetes: tc.runs}}
		if tc.inTurn {
			p.record.Roles["master"] = record.Role{Server: true, Turns: map[string]record.Turn{"i-1": {Publication: p.listed(2).Short()}}}
		}

		u := p.undo()
		_, err := assets.Republish(t.Context(), assets.PublishOptions{Target: p.target}, u.ID, u.Loans...)
		p.must(err)
		newest, err := assets.ReadEntry(t.Context(), p.target, "")
		p.must(err)
		kept := slices.ContainsFunc(newest.Objects, func(o assets.Object) bool { return o.Path == "kubelet-"+tc.published })
		if kept != tc.kept || !u.Halfway {
			t.Errorf("%+v: kept is %t, and Halfway %t", tc, kept, u.Halfway)
		}
	}
}

func TestASecondUndoDoesNotRepeatTheMistake(t *testing.T) {
	p := newPast(t, "1.36.1", "1.36.2", "1.36.1")
	p.listed(1).WasStable, p.listed(3).WasStable = true, true
	p.listed(2).Refusals = []record.Refusal{{Role: "minion", Why: "broken"}}
	if got := p.undo().Serial; got != 3 {
		t.Errorf("got publication %d, want the newest, so that nothing is published", got)
	}
}
