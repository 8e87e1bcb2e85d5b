package versions

import (
	"testing"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/store"
)

func TestEtcdUpgradeWaitsForAgentsThatRestoreIt(t *testing.T) {
	ctx, records := t.Context(), store.NewDir(t.TempDir())
	refusals := func(version string) int {
		t.Helper()
		wanted := config.Default()
		wanted.Etcd.Version = version
		refused, err := Refused(ctx, records, wanted)
		if err != nil {
			t.Fatal(err)
		}
		return len(refused)
	}

	older := Server{Etcd: "3.6.16", RestoresEtcd: 6, Seen: time.Now()}
	if err := change(ctx, records, func(r *Record) bool { r.Servers["i-1"] = older; return true }); err != nil {
		t.Fatal(err)
	}
	if patch, minor := refusals("3.6.17"), refusals("3.7.4"); patch != 0 || minor != 1 {
		t.Errorf("with an agent that restores 3.6: %d refusals of 3.6.17 and %d of 3.7.4, want 0 and 1", patch, minor)
	}

	if err := RecordRunning(ctx, records, "i-1", older, nil); err != nil {
		t.Fatal(err)
	}
	if got := refusals("3.7.4"); got != 0 {
		t.Errorf("with this agent: %d refusals of 3.7.4, want none", got)
	}
}
