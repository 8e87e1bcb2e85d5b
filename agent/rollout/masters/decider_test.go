package masters

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/decision"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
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

// The masters have taken a publication that a minion has refused. New minions must not boot it once the record is damaged.
func TestARefusalOutlivesADamagedRecord(t *testing.T) {
	ctx, records := t.Context(), store.NewDir(t.TempDir())
	good, bad := numbered(1), numbered(2)
	var decider Decider
	decide := func(p assets.Publication) error {
		_, err := decider.Decide(ctx, Round{Input: decision.Input{Instance: "i-1", Own: masterWith(p)}, Records: records,
			Newest: func(context.Context) assets.Publication { return p }})
		return err
	}
	refuse := func() error {
		_, err := record.Change(ctx, records, func(r record.Record) record.Record {
			r.Publications[1].Refusals = []record.Refusal{{Role: "minion", Why: "the kubelet exits"}}
			return r
		})
		return err
	}
	damage := func([]byte) ([]byte, error) { return []byte("no JSON"), nil }

	err := errors.Join(decide(good), decide(bad), refuse(), decide(bad), store.Change(ctx, records, storekey.Rollout, damage))
	view, errView := record.ReadView(ctx, nil, records)
	if err := errors.Join(err, errView); err != nil {
		t.Fatal(err)
	}

	view.Newest = bad
	if got := choice.Best(memory.Memory{}, view, choice.Node{Role: "minion"}); got != good.ID {
		t.Errorf("a new minion boots %s, want %s", got, good.ID)
	}
}
