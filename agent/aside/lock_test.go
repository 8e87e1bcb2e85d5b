package aside

import (
	"context"
	"errors"
	"testing"
	"time"

	"rekindle/agent/etcd"
	"rekindle/agent/kubelet"
	"rekindle/agent/plan"
)

type freeLock struct{}

func (freeLock) Take(context.Context, []string) (func(context.Context, error) error, error) {
	return func(context.Context, error) error { return nil }, nil
}

// The check fails from the start until some time has passed.
func TestRestartWaitsForTheQuorum(t *testing.T) {
	storeAway := errors.New("the store is away")
	for _, c := range []struct {
		what          string
		err           error
		lasts, waited time.Duration
	}{
		{"kubelet.service", etcd.ErrNoSpare, time.Hour, 0},
		{kubelet.ManifestOf(apiServer), etcd.ErrNoSpare, time.Hour, 15 * time.Second},
		{"etcd-main.service", etcd.ErrNoSpare, time.Minute, time.Minute},
		{"etcd-main.service", storeAway, time.Hour, 15 * time.Second},
		{kubelet.ManifestOf("etcd-main"), etcd.ErrNoSpare, time.Hour, 15*time.Second + quorumWithin},
	} {
		play(t, func(s *scene) {
			start := time.Now()
			l := Lock{RestartLock: freeLock{}, Members: []plan.Etcd{{Name: "main", Unit: "etcd-main.service"}}, Step: s.Step, Logger: s.Logger}
			l.CheckQuorum = func(context.Context) error {
				if time.Since(start) < c.lasts {
					return c.err
				}
				return nil
			}

			_, err := l.Take(s.t.Context(), []string{c.what})
			if waited := time.Since(start).Truncate(5 * time.Second); err != nil || waited != c.waited {
				t.Errorf("%s, while %v: waited %s and got %v, want %s", c.what, c.err, waited, err, c.waited)
			}
		})
	}
}
