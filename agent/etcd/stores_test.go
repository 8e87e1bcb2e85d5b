package etcd

import (
	"strings"
	"testing"

	"rekindle/agent/store"
)

// Two failovers from one dark store give two stores the same generation. Neither may fence itself, and an operator must hear of it.
func TestTwoStoresWithOneGeneration(t *testing.T) {
	stores := map[string]store.Records{"east": store.NewDir(t.TempDir()), "west": store.NewDir(t.TempDir())}
	for name, records := range stores {
		record := &Lineage{UID: "u", Generation: 1001, State: Running, Token: ClusterToken("u", 1001), Store: name,
			Holder: LastWriter{Instance: ByOperator}, Members: []Member{}}
		if err := CreateLineage(t.Context(), records, silentLogger, "main", record); err != nil {
			t.Fatal(err)
		}
	}

	east, _ := servingOn(t, "east", stores["east"], 1001)
	fenced, err := east.HeedReplica(t.Context(), stores["west"], "west", mainMember)
	if fenced || err == nil || !strings.Contains(err.Error(), "two clusters may run") {
		t.Errorf("fenced %t, error %v", fenced, err)
	}
}
