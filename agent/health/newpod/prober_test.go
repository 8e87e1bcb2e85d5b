package newpod

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

var (
	errNoRuntime = errors.New("OCI runtime create failed: fork/exec /usr/bin/nvidia-container-runtime: no such file or directory")
	errNoPlugin  = errors.New(`plugin type="ptp" failed (add): failed to find plugin "ptp" in path [/opt/cni/bin]`)
	errNoDaemon  = errors.New(`plugin type="cilium-cni" failed (add): dial unix /var/run/cilium/cilium.sock: connect: no such file or directory`)
	errNotFound  = errors.New(`plugin type="calico" failed (add): pods "rekindle-probe-abc" not found`)
	errSilent    = exitError(exitSilent, netip.AddrPort{})
)

// fakeStarter starts a pod in one second.
type fakeStarter struct {
	broken atomic.Bool
	pods   atomic.Int64
}

func (*fakeStarter) missing(context.Context, change, network) string           { return "" }
func (*fakeStarter) others(context.Context, change, network, time.Time) others { return others{} }

func (f *fakeStarter) start(context.Context, change, network, func()) (a attempt) {
	f.pods.Add(1)
	if f.broken.Load() {
		a.err = errNoRuntime
	}
	time.Sleep(time.Second)
	return a
}

func target(units ...string) Target {
	want := &plan.Plan{Node: "n", Network: &plan.Network{Mode: facts.ModeOverlay}}
	for _, name := range append(units, "kubelet.service") {
		want.Units = append(want.Units, plan.Unit{Name: name, State: plan.Started})
	}
	return Target{Want: want, Registers: true}
}

func newBase(t *testing.T) *node.Base {
	return node.New(t.TempDir(), "v1", nil, slog.New(slog.DiscardHandler), false)
}

// play runs a prober during story, in virtual time.
func play(t *testing.T, story func(*testing.T, *Prober, *fakeStarter)) {
	synctest.Test(t, func(t *testing.T) {
		b := newBase(t)
		p, fake := New(b), &fakeStarter{}
		p.starter = fake
		b.Background.Go(func() { p.Run(t.Context()) })
		t.Cleanup(b.Background.Wait)
		story(t, p, fake)
	})
}

func expectAfter(t *testing.T, p *Prober, d time.Duration, runtime, rest State) Result {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	got, _ := p.Results()
	if got.Runtime.State != runtime || got.Pod.State != rest || got.Service.State != rest {
		t.Errorf("got %+v, want the states %d, %d and %[3]d", got, runtime, rest)
	}
	return got.Runtime
}

func TestPassCountsOnlyForTheAppliedPlan(t *testing.T) {
	play(t, func(t *testing.T, p *Prober, fake *fakeStarter) {
		p.Placed(target())
		expectAfter(t, p, 10*time.Second, Pending, Pending)
		p.Applied(apply.Report{}, nil)
		expectAfter(t, p, 2*time.Second, Passed, Passed)

		p.Placed(target()) // a resync that changes nothing
		p.Applied(apply.Report{}, nil)
		expectAfter(t, p, 0, Passed, Passed)

		p.Applied(apply.Report{Changes: []apply.Change{{Kind: "unit"}}}, nil)
		expectAfter(t, p, time.Second/2, Pending, Pending)
		fake.broken.Store(true) // the pod that is starting belongs to the old plan
		p.Placed(target("other.service"))
		p.Applied(apply.Report{}, nil)
		expectAfter(t, p, time.Second, Pending, Pending)
	})
}

func TestMissingRuntimeIsCertainUnlessAUnitMayInstallIt(t *testing.T) {
	for unit, want := range map[string]bool{"rekindle-images.service": true, "install-gpu.service": false} {
		play(t, func(t *testing.T, p *Prober, fake *fakeStarter) {
			fake.broken.Store(true)
			p.Placed(target(unit))
			if got := expectAfter(t, p, 6*time.Second, Failed, Pending); got.Certain != want {
				t.Errorf("before %s has run: got %+v, want Certain %t", unit, got, want)
			}
			p.Applied(apply.Report{}, nil)
			if got := expectAfter(t, p, time.Second, Failed, Pending); !got.Certain {
				t.Errorf("after %s has run: got %+v, want Certain", unit, got)
			}

			fake.broken.Store(false)
			expectAfter(t, p, lastRetry, Passed, Passed)
		})
	}
}

func TestPodsBecomeRare(t *testing.T) {
	play(t, func(t *testing.T, p *Prober, fake *fakeStarter) {
		p.Placed(target())
		p.Applied(apply.Report{}, nil)
		time.Sleep(watchedFor)
		early := fake.pods.Swap(0) / 2
		time.Sleep(watchedFor)
		if late := fake.pods.Load() / 2; early < 55 || early > 95 || late < 5 || late > 11 {
			t.Errorf("got %d rounds and then %d, want about 70 and 7", early, late)
		}
	})
}

func TestVerdicts(t *testing.T) {
	skipped, failed, shared := Result{State: Skipped}, Result{State: Failed}, Result{State: Failed, Shared: true}
	for name, c := range map[string]struct {
		attempt attempt
		others  others
		worked  bool
		want    Result
	}{
		"missing plugin":         {attempt: attempt{err: errNoPlugin}, want: Result{State: Failed, Certain: true}},
		"missing foreign plugin": {attempt: attempt{err: errNoPlugin, foreign: true}, want: failed},
		"load":                   {attempt: attempt{err: context.DeadlineExceeded}, want: failed},
		"registry":               {attempt: attempt{err: errors.New("failed to get sandbox image"), pulls: true}, want: shared},
		"full node":              {attempt: attempt{err: errors.New("no IP addresses available in range set")}, worked: true, want: skipped},
		"other pods start":       {attempt: attempt{err: errNoRuntime}, others: others{started: true}, want: skipped},
		"daemon has stopped":     {attempt: attempt{err: errNoDaemon, foreign: true}, worked: true, want: shared},
		"plugin never took it":   {attempt: attempt{err: errNoDaemon, foreign: true}, want: skipped},
		"other pods wait too":    {attempt: attempt{err: errNoDaemon, foreign: true}, others: others{waiting: true}, want: shared},
		"admission denies it":    {attempt: attempt{err: errNotFound, foreign: true}, worked: true, want: skipped},
	} {
		h := startHistory{possible: c.worked}
		for range inARow {
			if h.result.State != Pending {
				t.Errorf("%s: it has a result after %d pods, want %d", name, h.failures, inARow)
			}
			h.judge(c.attempt, c.others, true)
		}
		c.want.Why = h.result.Why
		if h.result != c.want {
			t.Errorf("%s: got %+v, want %+v", name, h.result, c.want)
		}
	}
}

// A plugin of the operator's may enforce a policy that has always denied the probe's pod. A Service that has worked stays a failure.
func TestAServiceThatBreaksFailsForAsLongAsThatLasts(t *testing.T) {
	for foreign, atFirst := range map[bool]State{true: Skipped, false: Failed} {
		synctest.Test(t, func(t *testing.T) {
			var h serviceHistory
			for i, step := range []struct {
				after time.Duration
				err   error
				want  State
			}{
				{0, errSilent, atFirst}, {0, nil, Passed}, {0, errSilent, Failed}, {0, errImpossible, Failed}, {24 * time.Hour, errSilent, Failed},
			} {
				time.Sleep(step.after)
				for range inARow {
					h.judge(attempt{service: step.err, foreign: foreign}, Result{State: Passed})
				}
				if h.result.State != step.want {
					t.Errorf("foreign %t, step %d: got %+v, want the state %d", foreign, i, h.result, step.want)
				}
			}
		})
	}
}

func TestARefusalOfTheVPCPluginIsNotCalledAFullNode(t *testing.T) {
	h := startHistory{possible: true}
	for range inARow {
		h.judge(attempt{err: errNotAssigned, foreign: true}, others{}, true)
	}
	if h.result.State != Skipped || !strings.Contains(h.result.Why, "ipamd.log") {
		t.Errorf("got %+v, want a skip that names the daemon's log", h.result)
	}
}

func TestConnectTriesAgain(t *testing.T) {
	for refusals, want := range map[int]error{2: nil, 3: syscall.ECONNREFUSED} {
		left := refusals
		got := connect(t.Context(), netip.AddrPort{}, func(context.Context, string, string) (net.Conn, error) {
			left--
			if left >= 0 {
				return nil, syscall.ECONNREFUSED
			}
			conn, _ := net.Pipe()
			return conn, nil
		})
		if !errors.Is(got, want) || got != nil && ExitCode(got) != exitRefused {
			t.Errorf("%d refusals: got %v, want %v", refusals, got, want)
		}
	}
}
