package rollout

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/smithy-go"

	"rekindle/agent/assets"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
	"rekindle/internal/needs"
)

// denying is a store that denies all reads, as for a node without access to discovery/*.
type denying struct{ store.Store }

func (denying) Get(context.Context, string) ([]byte, store.Version, error) {
	return nil, "", &smithy.GenericAPIError{Code: "AccessDenied"}
}

// A node whose IAM policy does not cover the rollout record can still restart units.
func TestRestartsWithoutARecord(t *testing.T) {
	needs.Time(t)
	a, n := newServer(t)
	n.records, n.runs = denying{store.NewDir(t.TempDir())}, versions.Server{Etcd: "3.6.8"}
	if err := a.checkRollout(t.Context(), n); err != nil {
		t.Errorf("it waits for ever: %v", err)
	}
	if err := a.mark(t.Context(), n, "etcd-main.service"); err != nil {
		t.Errorf("it never has its turn: %v", err)
	}
}

// S3 answers 403 for a while, for example after a wrong bucket policy. A master that encrypts Secrets does not take the cluster for a new one.
func TestADeniedRecordKeepsTheKeys(t *testing.T) {
	r, _ := newServer(t)
	n := Proposal{Instance: "i-1", Records: denying{store.NewDir(t.TempDir())}}
	ran := versions.Server{Kubernetes: "1.37.2", Encryption: "key"}
	record, _ := r.readRecord(t.Context(), n, ran, []string{"key"})

	n.Config.Kubernetes.EncryptionKeys = []string{"key"}
	if len(record.Servers) == 0 || record.NewKey(n.Config.Kubernetes) != "" {
		t.Errorf("got %+v, want the node's own versions and keys", record)
	}
}

// timingOut is a store that answers no read in time.
type timingOut struct{ store.Store }

func (timingOut) Get(context.Context, string) ([]byte, store.Version, error) {
	return nil, "", context.DeadlineExceeded
}

func TestATimeoutSkipsNoBackupBeforeAnUpgrade(t *testing.T) {
	r, was := newServer(t)
	next := was
	was.runs, next.runs = versions.Server{Etcd: "3.5.26"}, versions.Server{Etcd: "3.6.8"}

	next.records = timingOut{}
	if err := r.BackUpBefore(t.Context(), was, next); err == nil {
		t.Error("a timeout: the upgrade goes on, want an error")
	}
	next.records = denying{}
	if err := r.BackUpBefore(t.Context(), was, next); err != nil {
		t.Errorf("a denial: got %v, want no error", err)
	}
}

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

		time.Sleep(markTTL)
		for _, instance := range []string{"lives", "marked", "forgotten"} {
			keeper := Keeper{Logger: slog.New(slog.DiscardHandler)}
			round := Round{Seen: Seen{Instance: instance}, Records: records, Newest: func(context.Context) (none assets.Publication) { return none }}
			if _, err := keeper.Decide(ctx, round); err != nil {
				t.Fatal(err)
			}
		}

		record, err := versions.Read(ctx, records)
		counted := record.APIServers()
		if _, lives := counted["lives"]; err != nil || !lives || len(counted) != 1 || len(record.Servers) != 3 {
			t.Errorf("got %v of %v and %v, want only the one that lives, of three", counted, record.Servers, err)
		}
	})
}

func TestADamagedRecordKeepsNewNodesOffTheCandidate(t *testing.T) {
	ctx, records := t.Context(), store.NewDir(t.TempDir())
	stable, candidate := strings.Repeat("a", 64), strings.Repeat("b", 64)
	errStable := versions.RecordHealthy(ctx, records, stable)
	errDamage := store.Change(ctx, records, storekey.Rollout, func([]byte) ([]byte, error) { return []byte("no JSON"), nil })
	view, err := ReadView(ctx, nil, records)
	if err = errors.Join(errStable, errDamage, err); err != nil {
		t.Fatal(err)
	}

	view.Newest.ID = candidate
	for _, self := range []Self{{Role: "master", Server: true}, {Role: "minion"}} {
		if got := choose(Memory{}, view, self); got != stable {
			t.Errorf("%s: got %s, want %s", self.Role, got, stable)
		}
	}
}

// The operator deletes the record of what runs, to change the nodes' mask. The master that writes it anew is not healthy yet.
func TestAnOverrideOutlivesTheNextRecord(t *testing.T) {
	r, n := newServer(t)
	n.records, n.live = store.NewDir(t.TempDir()), new(versions.Networks)
	n.runs = versions.Server{Etcd: "3.6.8"}
	err := versions.ChangeHeld(t.Context(), n.records, func(versions.Held) versions.Held {
		return versions.Held{Settings: map[plan.Setting][]string{"mask": {"24"}}}
	})
	if err != nil {
		t.Fatal(err)
	}

	r.RecordRunning(t.Context(), n)
	if held, err := versions.ReadHeld(t.Context(), n.records); len(held.Settings) > 0 || err != nil {
		t.Errorf("got the settings %v (%v), want none", held.Settings, err)
	}
}
