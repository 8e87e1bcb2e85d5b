package restartlock

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

func testTurns(records store.Records, instance string, health func(context.Context) error) *Lock {
	return &Lock{
		Lease: store.NewLock(records, Key, instance, slog.New(slog.DiscardHandler)), Health: health,
		Others: func(context.Context) error { return nil },
		Mark: func(_ context.Context, what string) error {
			return versions.Mark(context.Background(), records, instance, what)
		},
		Limit: 5 * time.Minute,
	}
}

// A second node gets its turn only after the first has stayed healthy for a while, however often its health flaps.
func TestTurnsWaitForHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		began := time.Now()
		first := testTurns(records, "i-1", func(context.Context) error {
			if at := time.Since(began); at < 40*time.Second && at > 10*time.Second {
				return errors.New("restarting")
			}
			return nil
		})
		done, err := first.Take(t.Context(), []string{"etcd-main.service"})
		if err != nil {
			t.Fatal(err)
		}
		second := make(chan time.Duration)
		go func() {
			other := testTurns(records, "i-2", func(context.Context) error { return nil })
			done, err := other.Take(t.Context(), nil)
			second <- time.Since(began)
			if err == nil {
				err = done(t.Context(), errors.New("its own affair"))
			}
			if err != nil {
				t.Error(err)
			}
			second <- time.Since(began)
		}()
		if err := done(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		if well := time.Since(began); well < 58*time.Second || well > 65*time.Second {
			t.Errorf("the first was well after %s", well)
		}
		if at := <-second; at < 58*time.Second || at > 2*time.Minute {
			t.Errorf("the second had its turn after %s", at)
		}
		before := time.Since(began)
		if at := <-second; at-before > time.Second {
			t.Errorf("a failed apply kept its turn for %s", at-before)
		}
	})
}

// A node that does not become healthy releases its turn and returns an error.
func TestTurnsEndWithoutHealth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		ill := testTurns(records, "i-1", func(context.Context) error { return errors.New("no leader") })
		done, err := ill.Take(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := done(t.Context(), nil); err == nil || err.Error() != "not healthy 5m0s after its restart: no leader" {
			t.Errorf("error %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		next := testTurns(records, "i-2", func(context.Context) error { return nil })
		done, err = next.Take(ctx, nil)
		if err != nil {
			t.Fatalf("the turn was not given back: %v", err)
		}
		if err := done(ctx, errors.New("enough")); err != nil {
			t.Error(err)
		}
	})
}

// A node notices that it lost the lease, for example while the machine was paused.
func TestTurnsThatWereLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		mine := testTurns(records, "i-1", func(context.Context) error { return errors.New("not yet") })
		done, err := mine.Take(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		_, version, err := records.Get(t.Context(), Key)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := records.Put(t.Context(), Key, []byte(`{"holder":"i-2","nonce":"x","beat":7}`), version); err != nil {
			t.Fatal(err)
		}
		if err := done(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "another node took the restart lock") {
			t.Errorf("error %v", err)
		}
	})
}

// A node does not hold the turn while the cluster cannot spare it, so other nodes can take it.
func TestTurnsWaitForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		began := time.Now()
		mine := testTurns(records, "i-1", func(context.Context) error { return nil })
		mine.Others = func(context.Context) error {
			if time.Since(began) < 3*time.Minute {
				return errors.New("one of two others is down")
			}
			return nil
		}
		down := testTurns(records, "i-2", func(context.Context) error { return nil })
		back := make(chan error, 1)
		go func() {
			time.Sleep(time.Minute)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			done, err := down.Take(ctx, nil)
			if err == nil {
				err = done(ctx, nil)
			}
			back <- err
		}()
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		if _, err := mine.Take(ctx, nil); err == nil || !strings.Contains(err.Error(), "is down") || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v", err)
		}
		if err := <-back; err != nil {
			t.Errorf("who was down did not get the turn: %v", err)
		}
		done, err := mine.Take(t.Context(), nil)
		if err != nil || time.Since(began) < 3*time.Minute {
			t.Fatalf("%v after %s", err, time.Since(began))
		}
		if err := done(t.Context(), nil); err != nil {
			t.Error(err)
		}
	})
}

// While another node has the turn, a running node retries later instead of blocking and appearing to boot.
func TestTurnsComeLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		done, err := testTurns(records, "i-1", func(context.Context) error { return nil }).Take(t.Context(), nil)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		mine := testTurns(records, "i-2", func(context.Context) error { return nil })
		mine.MaxWait = MaxWait
		mine.Before = func(ctx context.Context) error { // a full backup
			if _, bounded := ctx.Deadline(); bounded {
				t.Error("what has to be done first has the time of the wait")
			}
			return nil
		}
		if _, err := mine.Take(t.Context(), nil); !errors.Is(err, apply.ErrQueued) || !strings.Contains(err.Error(), "held by i-1") || time.Since(began) > MaxWait+time.Second {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
		if err := done(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		if done, err = mine.Take(t.Context(), nil); err == nil {
			err = done(t.Context(), nil)
		}
		if err != nil {
			t.Error(err)
		}
	})
}

// A node stays marked as restarting until it is healthy. A failed apply leaves the mark in place.
func TestTurnsAreMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		records := store.NewDir(t.TempDir())
		marked := func() string {
			running, err := versions.Read(t.Context(), records)
			if err != nil {
				t.Fatal(err)
			}
			return running.Servers["i-1"].Restarting
		}
		mine := testTurns(records, "i-1", func(context.Context) error { return nil })
		for failed, after := range map[error]string{nil: "", errors.New("it does not start"): "kubelet.service"} {
			done, err := mine.Take(t.Context(), []string{"kubelet.service"})
			if err != nil {
				t.Fatal(err)
			}
			if now := marked(); now != "kubelet.service" {
				t.Errorf("in its turn: %q", now)
			}
			if err := done(t.Context(), failed); err != nil {
				t.Error(err)
			}
			if now := marked(); now != after {
				t.Errorf("after %v: %q, want %q", failed, now, after)
			}
		}
	})
}

// A turn lasts until every previously healthy component recovers, even if etcd and the API server stay healthy throughout.
func TestTurnRemembers(t *testing.T) {
	scheduler := errors.New("the scheduler does not live")
	turn := Lock{Health: func(context.Context) error { return nil },
		Baseline: func(context.Context) func(context.Context) error {
			return func(context.Context) error { return scheduler }
		}}
	if err := turn.recoveryCheck(t.Context())(t.Context()); !errors.Is(err, scheduler) {
		t.Error(err)
	}
}

// The limit bounds how long a node stays unhealthy. The time that it then needs to settle does not count.
func TestSettlingIsNotBoundByTheLimit(t *testing.T) {
	for _, c := range []struct {
		limit, healthyAfter time.Duration
		want                error
	}{
		{limit: time.Second},
		{limit: watch.SettleTime},
		{limit: time.Minute, healthyAfter: time.Minute},
		{limit: time.Minute, healthyAfter: time.Minute + time.Second, want: errUnhealthy},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			check := func(context.Context) error {
				if time.Since(began) < c.healthyAfter {
					return errors.New("starting")
				}
				return nil
			}

			if err := AwaitSettled(t.Context(), check, c.limit, nil); !errors.Is(err, c.want) {
				t.Errorf("healthy after %s, with a limit of %s: got %v, want %v", c.healthyAfter, c.limit, err, c.want)
			}
		})
	}
}
