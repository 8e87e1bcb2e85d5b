package rollout

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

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
		r := new(Coordinator)
		for attempt, want := range []bool{true, false, false} {
			if _, err := r.readRecord(t.Context(), Proposal{Records: lateStore{}}, versions.Server{}, nil); IsOutage(err) != want {
				t.Errorf("attempt %d: got %v, want an outage: %t", attempt+1, err, want)
			}
		}
	})
}
