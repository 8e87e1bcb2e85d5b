package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/health/probe"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
)

// units fakes the systemd state of all units, independently of their health checks.
type units struct {
	apply.Units
	mu     sync.Mutex
	active string
	jobs   []string
}

func (u *units) Do(_ context.Context, verb, unit string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.jobs = append(u.jobs, verb+" "+unit)
	return nil
}

func (u *units) State(context.Context, string) (apply.UnitState, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return apply.UnitState{Active: u.active}, nil
}

// patient is a node with one check, whose result the test controls.
type patient struct {
	*Watcher
	units     *units
	mu        sync.Mutex
	err       error
	queued    bool            // another node holds the restart lock
	restarted []time.Duration // relative to the start of the test
}

// history returns the times of the restarts so far.
func (p *patient) history() []time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.restarted)
}

func (p *patient) be(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = err
}

// watch runs a Watcher for a patient during story, in virtual time.
func watch(t *testing.T, health config.Health, check Check, story func(*patient)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		p := &patient{units: &units{active: "active"}}
		b := node.New(t.TempDir(), "v1", p.units, slog.New(slog.DiscardHandler), false)
		b.Recorder = inMemory(t)
		n := &node.Node{Inputs: &node.Inputs{Config: config.Config{Health: health}}, Want: new(plan.Plan)}
		p.Watcher = &Watcher{Base: b, Settings: SettingsOf(n), NodeLost: make(chan struct{}, 1), Restart: func(context.Context, string) error {
			p.mu.Lock()
			defer p.mu.Unlock()
			if p.queued {
				return fmt.Errorf("turn: %w", apply.ErrQueued)
			}
			p.restarted = append(p.restarted, time.Since(began).Round(time.Minute))
			return nil
		}}
		p.OwnServer = func() (*kube.Client, error) { return nil, errHung }
		check.Probe = p.registered(func(context.Context) error {
			p.mu.Lock()
			defer p.mu.Unlock()
			return p.err
		})
		b.OwnNode.Set(nil, errHung) // as before the API server has answered
		checks := func(context.Context) []Check { return []Check{check} }
		ctx, stop := context.WithCancel(t.Context())
		b.Background.Go(func() {
			synctest.Wait() // the story sets the first state before the first check
			p.watch(ctx, checks)
		})
		story(p)
		stop()
		b.Background.Wait()
	})
}

// pass advances time and waits until all goroutines are blocked.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// warned returns the status warning with the given reason, or "".
func (p *patient) warned(reason reasons.Reason) string {
	all := p.Recorder.Snapshot().Warnings
	if i := slices.IndexFunc(all, func(w status.Warning) bool { return w.Reason == reason }); i >= 0 {
		return all[i].Message
	}
	return ""
}

var (
	silent  = Check{Name: "kubelet", Limit: 2 * time.Minute, Unit: probe.KubeletUnit, Replace: true}
	errHung = errors.New("no answer")
)

// untilFirstRestart covers silent's limit and two of the longest intervals that jitter allows: one to see the failure, and one to act on it.
var untilFirstRestart = silent.Limit + 2*(checkInterval+checkInterval/4)

// A hung unit is restarted three times with backoff. The count resets when it recovers.
func TestRepair(t *testing.T) {
	watch(t, config.Health{Mode: config.HealthRepair}, silent, func(p *patient) {
		pass(time.Minute)
		p.be(errHung)
		pass(time.Minute)
		if text := p.warned(reasons.HealthCheckFailed); text != "" || len(p.history()) > 0 {
			t.Errorf("before the limit: %q, restarts %v", text, p.history())
		}
		pass(3 * time.Minute)
		if text := p.warned(reasons.HealthCheckFailed); !strings.HasPrefix(text, "kubelet, since 00:01 UTC: no answer; the agent restarted kubelet.service 1 of 3 times") {
			t.Errorf("%q", text)
		}
		pass(time.Hour)
		if len(p.history()) != maxRestarts || p.history()[1]-p.history()[0] < firstPause || p.history()[2]-p.history()[1] < 2*firstPause {
			t.Errorf("restarts %v", p.history())
		}
		if text := p.warned(reasons.HealthCheckFailed); !strings.Contains(text, "terminate the instance") {
			t.Errorf("%q", text)
		}
		p.be(nil)
		pass(time.Minute)
		if text := p.warned(reasons.HealthCheckFailed); text != "" {
			t.Errorf("%q", text)
		}
		p.be(errHung)
		pass(untilFirstRestart)
		if len(p.history()) != maxRestarts+1 {
			t.Errorf("restarts %v", p.history())
		}
	})
}

// Waiting for the restart lock does not count as a failed attempt. The unit is restarted once the lock is free.
func TestRepairInTurn(t *testing.T) {
	watch(t, config.Health{Mode: config.HealthRepair}, silent, func(p *patient) {
		turn := func(queued bool) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.queued = queued
		}
		turn(true)
		pass(time.Minute)
		p.be(errHung)
		pass(time.Hour)
		turn(false)
		pass(3 * time.Minute)
		if len(p.history()) == 0 {
			t.Error("nothing is restarted when its turn comes")
		}
	})
}

// The kubelet registers its Node only at startup, so it is restarted if the Node is deleted. It is not restarted while the API server is
// unreachable.
func TestNodeIsGone(t *testing.T) {
	for name, before := range map[string]*corev1.Node{"deleted": {}, "deleted before the agent started": nil} {
		t.Run(name, func(t *testing.T) {
			watch(t, config.Health{Mode: config.HealthRepair}, silent, func(p *patient) {
				p.OwnNode.Set(before, nil)
				pass(time.Minute)
				p.OwnNode.Set(nil, errHung)
				pass(time.Hour)
				if len(p.history()) > 0 {
					t.Errorf("restarts while the API server does not answer: %v", p.history())
				}
				p.OwnNode.Set(nil, nil)
				pass(untilFirstRestart)
				if text := p.warned(reasons.HealthCheckFailed); len(p.history()) != 1 || !strings.Contains(text, errNoNode.Error()) {
					t.Errorf("restarts %v, %q", p.history(), text)
				}
				p.OwnNode.Set(new(corev1.Node), nil)
				pass(time.Hour)
				if text := p.warned(reasons.HealthCheckFailed); len(p.history()) != 1 || text != "" {
					t.Errorf("with a Node again: restarts %v, %q", p.history(), text)
				}
			})
		})
	}
}

// A node requests its replacement if a unit stays unresponsive, whether the unit hangs or fails to start.
func TestWish(t *testing.T) {
	for _, active := range []string{"active", "activating", "failed"} {
		t.Run(active, func(t *testing.T) {
			watch(t, config.Health{Mode: config.HealthReplace, ReplaceAfter: 15 * time.Minute}, silent, func(p *patient) {
				p.units.active = active
				pass(time.Minute)
				p.be(errHung)
				pass(14 * time.Minute)
				if text := p.warned(reasons.ReplacementAsked); text != "" {
					t.Errorf("before the limit: %q", text)
				}
				pass(3 * time.Minute)
				if text := p.warned(reasons.ReplacementAsked); !strings.HasPrefix(text, "kubelet has been failing since 00:01 UTC") {
					t.Errorf("%q", text)
				}
			})
		})
	}
}

// A unit is not restarted if it is not running, has never been healthy or has unknown health, or if the mode forbids repairs.
func TestNoRepair(t *testing.T) {
	for name, c := range map[string]struct {
		mode, active string
		first, then  error
		checks       int // in the status
	}{
		"it does not run":    {config.HealthRepair, "failed", nil, errHung, 1},
		"it never worked":    {config.HealthRepair, "active", errHung, errHung, 1},
		"nobody knows":       {config.HealthRepair, "active", nil, fmt.Errorf("%w: the store is away", ErrUnknown), 1},
		"the mode is report": {config.HealthReport, "active", nil, errHung, 1},
		"the checks are off": {config.HealthOff, "active", nil, errHung, 0},
	} {
		t.Run(name, func(t *testing.T) {
			watch(t, config.Health{Mode: c.mode}, silent, func(p *patient) {
				p.units.active = c.active
				p.be(c.first)
				pass(time.Minute)
				p.be(c.then)
				pass(time.Hour)
				if len(p.history()) > 0 || len(p.Recorder.Snapshot().Health) != c.checks {
					t.Errorf("restarts %v, %+v", p.history(), p.Recorder.Snapshot().Health)
				}
				if fails := !errors.Is(c.then, ErrUnknown) && c.checks > 0; (p.warned(reasons.HealthCheckFailed) != "") != fails {
					t.Errorf("%q", p.warned(reasons.HealthCheckFailed))
				}
			})
		})
	}
}

func TestNodeLostInARestore(t *testing.T) {
	for mode, want := range map[string]string{config.HealthRepair: "restart kubelet.service", config.HealthReport: ""} {
		watch(t, config.Health{Mode: mode}, silent, func(p *patient) {
			p.OwnNode.Set(nil, nil)
			p.NodeLost <- struct{}{}
			pass(time.Second)
			if got := strings.Join(p.units.jobs, ", "); got != want {
				t.Errorf("mode %s: got the jobs %q, want %q", mode, got, want)
			}
		})
	}
}
