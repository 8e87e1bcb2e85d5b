package rollout

import (
	"context"
	"testing"

	"github.com/aws/smithy-go"

	"rekindle/agent/plan"
	"rekindle/agent/store"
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
	running, _ := r.readRecord(t.Context(), n, ran, []string{"key"})

	n.Config.Kubernetes.EncryptionKeys = []string{"key"}
	if len(running.Servers) == 0 || running.NewKey(n.Config.Kubernetes) != "" {
		t.Errorf("got %+v, want the node's own versions and keys", running)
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
