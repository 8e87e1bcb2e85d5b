package masters

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// timeouts.resync may be a day, and resyncs may fail. The other masters must not encrypt Secrets that this one cannot read.
func TestAServerCountsWithoutResyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, records := t.Context(), store.NewDir(t.TempDir())
		err := errors.Join(versions.RecordRunning(ctx, records, "lives", versions.Server{Kubernetes: "1.37.2"}, nil),
			versions.RecordRunning(ctx, records, "gone", versions.Server{Kubernetes: "1.37.2"}, nil),
			versions.RecordRunning(ctx, records, "marked", versions.Server{Kubernetes: "1.37.2"}, nil),
			versions.Mark(ctx, records, "marked", "etcd"))
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(24 * time.Hour)
		for _, instance := range []string{"lives", "marked", "forgotten"} {
			decider := Decider{Logger: slog.New(slog.DiscardHandler)}
			round := Round{Input: decision.Input{Instance: instance}, Records: records, Newest: func(context.Context) (none assets.Publication) { return none }}
			if _, err := decider.Decide(ctx, round); err != nil {
				t.Fatal(err)
			}
		}

		running, err := versions.Read(ctx, records)
		counted := running.APIServers()
		if _, lives := counted["lives"]; err != nil || !lives || len(counted) != 1 || len(running.Servers) != 3 {
			t.Errorf("got %v of %v and %v, want only the one that lives, of three", counted, running.Servers, err)
		}
	})
}
