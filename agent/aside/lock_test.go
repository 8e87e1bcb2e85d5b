package aside

import (
	"context"
	"errors"
	"testing"
	"time"

	"rekindle/agent/kubelet"
	"rekindle/agent/plan"
)

type freeLock struct{}

func (freeLock) Take(context.Context, []string) (func(context.Context, error) error, error) {
	return func(context.Context, error) error { return nil }, nil
}

// Another member is away for a while, from five seconds after this master has begun to step aside.
func TestRestartWaitsForTheQuorum(t *testing.T) {
	for _, c := range []struct {
		what        string
		away, waits time.Duration
	}{
		{what: "kubelet.service", away: time.Hour},
		{what: kubelet.ManifestOf(apiServer), away: time.Hour, waits: 15 * time.Second},
		{what: "etcd-main.service", away: time.Minute, waits: time.Minute},
		{what: kubelet.ManifestOf("etcd-main"), away: time.Hour, waits: 15*time.Second + quorumWithin},
	} {
		play(t, func(s *scene) {
			start := time.Now()
			l := Lock{RestartLock: freeLock{}, Members: []plan.Etcd{{Name: "main", Unit: "etcd-main.service"}}, Step: s.Step}
			l.CheckQuorum = func(context.Context) error {
				if since := time.Since(start); since > 5*time.Second && since < c.away {
					return errors.New("a member is away")
				}
				return nil
			}

			_, err := l.Take(s.t.Context(), []string{c.what})
			if waited := time.Since(start).Truncate(5 * time.Second); err != nil || waited != c.waits {
				t.Errorf("%s: waited %s and got %v, want %s", c.what, waited, err, c.waits)
			}
		})
	}
}
