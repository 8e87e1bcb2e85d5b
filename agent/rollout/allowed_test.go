package rollout

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/rollout/record"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/internal/sleep"
)

// lateStore is empty, and takes three seconds to say so.
type lateStore struct{ store.Store }

func (lateStore) Get(ctx context.Context, _ string) ([]byte, store.Version, error) {
	if err := sleep.For(ctx, 3*time.Second); err != nil {
		return nil, "", err
	}
	return nil, "", store.ErrAbsent
}

func TestStoreThatIsAlwaysSlowIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Coordinator{Base: &node.Base{Host: host.New(t.TempDir())}}
		for attempt, want := range []bool{true, false, false} {
			if _, _, err := r.readRecords(t.Context(), Proposal{Records: lateStore{}}, versions.Server{}, nil); record.IsOutage(err) != want {
				t.Errorf("attempt %d: got %v, want an outage: %t", attempt+1, err, want)
			}
		}
	})
}

// A node prepares each publication with a new Coordinator, and reads two records in a row for its view.
func TestPublicationArrivesFromASlowStore(t *testing.T) {
	from, target := t.TempDir(), store.NewPublicDir(t.TempDir())
	errWrite := os.WriteFile(filepath.Join(from, "cluster.yaml"), []byte("cluster: prod\n"), 0o600)
	_, errPublish := assets.Publish(t.Context(), assets.PublishOptions{Dir: from, Target: target})
	objects, err := assets.Open(t.Context(), assets.Options{Sources: []assets.Source{target}, CacheDir: t.TempDir()})
	if err := errors.Join(errWrite, errPublish, err); err != nil {
		t.Fatal(err)
	}

	synctest.Test(t, func(t *testing.T) {
		r := &Coordinator{Base: &node.Base{Host: host.New(t.TempDir())}}
		r.ExpectSlowStore()
		if _, _, err := r.readRecords(t.Context(), Proposal{Records: lateStore{}}, versions.Server{}, nil); err != nil {
			t.Errorf("the first read: got %v, want the record", err)
		}
		if _, err := record.ReadView(t.Context(), objects, lateStore{}); err != nil {
			t.Errorf("after a manifest: got %v, want the view", err)
		}
		if _, err := record.ReadView(t.Context(), nil, lateStore{}); !record.IsOutage(err) {
			t.Errorf("without a manifest: got %v, want an outage", err)
		}
	})
}
