package choice

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
)

// Two masters have a new minor version, and the third has refused it. Only that publication has the assets that a successor needs.
func TestAServerMayBootWhatTheOthersRun(t *testing.T) {
	r := record.Record{Publications: []record.Listed{{Publication: numbered(1)}, {Publication: numbered(2), Refusals: []record.Refusal{{Why: "no", All: true}}}},
		Roles: map[string]record.Role{"master": {Stable: numbered(1).Short()}}, Servers: map[string]record.NodeReport{"i-1": masterWith(numbered(2))}}
	got := All(memory.Memory{}, record.View{Newest: numbered(2), Record: r}, Node{Role: "master", Server: true})
	if want := []string{numbered(1).ID, numbered(2).ID}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestADamagedRecordKeepsNewNodesOffTheCandidate(t *testing.T) {
	ctx, records := t.Context(), store.NewDir(t.TempDir())
	stable, candidate := strings.Repeat("a", 64), strings.Repeat("b", 64)
	errStable := versions.RecordRollout(ctx, records, stable, record.Short(candidate), "")
	errDamage := store.Change(ctx, records, storekey.Rollout, func([]byte) ([]byte, error) { return []byte("no JSON"), nil })
	view, err := record.ReadView(ctx, nil, records)
	if err = errors.Join(errStable, errDamage, err); err != nil {
		t.Fatal(err)
	}

	view.Newest.ID = candidate
	for _, self := range []Node{{Role: "master", Server: true}, {Role: "minion"}} {
		if got := Best(memory.Memory{}, view, self); got != stable {
			t.Errorf("%s: got %s, want %s", self.Role, got, stable)
		}
	}
}

func numbered(serial int) assets.Publication {
	return assets.Publication{ID: fmt.Sprint("publication", serial), Serial: serial}
}

func masterWith(p assets.Publication) record.NodeReport {
	return record.NodeReport{Role: "master", Runs: p.Short()}
}
