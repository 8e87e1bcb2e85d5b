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

type freeLock struct{ released *bool }

func (l freeLock) Take(context.Context, []string) (func(context.Context, error) error, error) {
	return func(context.Context, error) error { *l.released = true; return nil }, nil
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
		{"etcd-main.service", etcd.ErrSeemsDown, time.Hour, 15 * time.Second},
		{"etcd-main.service", storeAway, time.Hour, 15 * time.Second},
		{kubelet.ManifestOf("etcd-main"), etcd.ErrNoSpare, time.Hour, 15*time.Second + quorumWithin},
	} {
		play(t, func(s *scene) {
			start := time.Now()
			l := Lock{RestartLock: freeLock{new(bool)}, Members: []plan.Etcd{{Name: "main", Unit: "etcd-main.service"}}, Step: s.Step, Logger: s.Logger,
				MustRestart: func() bool { return true }}
			l.CheckQuorum = func(context.Context) error {
				if time.Since(start) < c.lasts {
					return c.err
				}
				return nil
			}

			_, err := l.Take(s.t.Context(), []string{c.what})
			const slack = spareChecks * 3 * time.Second // their pauses have jitter
			if waited := time.Since(start); err != nil || waited < c.waited || waited > c.waited+slack {
				t.Errorf("%s, while %v: waited %s and got %v, want %s", c.what, c.err, waited, err, c.waited)
			}
		})
	}
}

// etcd seems down if no member answers. That must neither skip nor end the wait while the answers are only late.
func TestRestartThatWouldCostTheQuorumIsGivenUp(t *testing.T) {
	for name, isLate := range map[string]func(ctx context.Context, check int) bool{
		"a member is missing":    func(context.Context, int) bool { return false },
		"some answers are late":  func(_ context.Context, check int) bool { return check%2 == 0 },
		"the first two are late": func(_ context.Context, check int) bool { return check <= 2 },
		"checks are cut short": func(ctx context.Context, check int) bool {
			if check != 2 {
				<-ctx.Done()
			}
			return check != 2
		},
	} {
		play(t, func(s *scene) {
			released, checks := false, 0
			l := Lock{RestartLock: freeLock{&released}, Members: []plan.Etcd{{Name: "main", Unit: "etcd-main.service"}}, Step: s.Step, Logger: s.Logger,
				MustRestart: func() bool { return false }}
			l.CheckQuorum = func(ctx context.Context) error {
				checks++
				if isLate(ctx, checks) {
					return etcd.ErrSeemsDown
				}
				return etcd.ErrNoSpare
			}

			_, err := l.Take(s.t.Context(), []string{"etcd-main.service"})
			time.Sleep(etcdReturnsWithin + time.Second)
			if !errors.Is(err, etcd.ErrNoSpare) || !released || s.IsAside() {
				t.Errorf("%s: got %v; released: %t, aside: %t; want the lack of a spare member, and the master back without the lock",
					name, err, released, s.IsAside())
			}
		})
	}
}

// The restart may be what brings etcd back.
func TestWaitEndsWhenTheQuorumIsLostAnyway(t *testing.T) {
	play(t, func(s *scene) {
		lost := time.Now().Add(time.Minute)
		l := Lock{CheckQuorum: func(context.Context) error {
			if time.Now().Before(lost) {
				return etcd.ErrNoSpare
			}
			return etcd.ErrSeemsDown
		}}

		if err := l.awaitQuorum(s.t.Context()); err != nil || time.Now().Before(lost) {
			t.Errorf("got %v, %s after the loss; want the restart to follow the loss", err, time.Since(lost))
		}
	})
}
