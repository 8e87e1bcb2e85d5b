package etcd

import (
	"context"
	"strings"
	"testing"
	"time"
)

// watched joins a manually driven agent and starts Watch. calls returns the reason for each resync that Watch has requested.
func watched(t *testing.T, w *world, a *agent) (calls func() []string) {
	t.Helper()
	text, err := a.reconciler.Prepare(w.ctx, a.member)
	if err != nil {
		w.locked(func() { w.fail("%v", err) })
	}
	w.locked(func() { a.n.config, a.n.wanted = text, true; a.n.startEtcd() })
	if _, err := a.reconciler.Confirm(w.ctx, a.member); err != nil {
		w.locked(func() { w.fail("%v", err) })
	}
	var all []string
	w.wg.Go(func() {
		a.reconciler.Watch(w.ctx, a.member, 5*time.Second, func(why string) {
			w.mu.Lock()
			defer w.mu.Unlock()
			all = append(all, why)
		})
	})
	return func() []string {
		w.mu.Lock()
		defer w.mu.Unlock()
		return append([]string(nil), all...)
	}
}

// If the record no longer lists the member on this instance, Watch stops it within seconds and requests a resync. It leaves a healthy
// member alone.
func TestWatchHaltsTheSuperseded(t *testing.T) {
	for name, edit := range map[string]func(*Lineage){
		"written off": func(r *Lineage) { r.on("i-hand").Lost = "operator" },
		"elsewhere":   func(r *Lineage) { r.on("i-hand").Instance = "i-elsewhere" },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, quiet, func(w *world) {
				w.lived(2, 0)
				a := w.hand()
				calls := watched(t, w, a)
				w.pass(time.Minute)
				if got := calls(); len(got) > 0 || !a.n.etcd {
					t.Errorf("a well member: %q, runs %t", got, a.n.etcd)
				}
				w.edit(edit)
				w.pass(8 * time.Second)
				if got := calls(); len(got) != 1 || !strings.Contains(got[0], "no longer lists on this instance") || a.n.etcd {
					t.Errorf("%q, runs %t", got, a.n.etcd)
				}
			})
		})
	}
}

// Watch gives systemd 30 seconds to restart a member that is down.
func TestWatchOfOneThatIsDown(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(2, 0)
		a := w.hand()
		calls := watched(t, w, a)
		w.locked(func() { a.n.wanted = false; a.n.stopEtcd("it crashed") })
		w.pass(downAfter - 2*time.Second)
		if got := calls(); len(got) > 0 {
			t.Errorf("too soon: %q", got)
		}
		w.pass(12 * time.Second)
		if got := calls(); len(got) != 1 || !strings.Contains(got[0], "does not run") {
			t.Errorf("%q", got)
		}
	})
}

// Watch keeps the members' hosts entries up to date, and preserves them while the record is unreadable.
func TestWatchUpdatesHosts(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(2, 0)
		a := w.hand()
		watched(t, w, a)
		w.edit(func(r *Lineage) { r.Named("i-1").Address = "10.9.9.9" })
		w.pass(10 * time.Second)
		if line := "10.9.9.9 i-1.etcd.test\n"; !strings.Contains(a.n.hosts, line) || strings.Count(a.n.hosts, "\n") != 3 {
			t.Errorf("hosts: %q", a.n.hosts)
		}
		told := a.n.hosts
		w.locked(func() { w.outage = time.Now().Add(time.Hour) })
		w.pass(time.Minute)
		if a.n.hosts != told || !a.n.etcd {
			t.Errorf("without a record the hosts are %q, and it runs: %t", a.n.hosts, a.n.etcd)
		}
	})
}

// etcd is not restarted after its data is lost, because it would start empty under its old member ID.
func TestWatchOfLostData(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(2, 0)
		a := w.hand()
		calls := watched(t, w, a)
		w.pass(10 * time.Second)
		w.locked(func() { a.n.stopEtcd("its disk failed"); a.n.wipe("it failed") })
		w.pass(10 * time.Second)
		if got := calls(); len(got) != 1 || !strings.Contains(got[0], "its data is gone") || a.n.wanted {
			t.Errorf("%q; it would be started again: %t", got, a.n.wanted)
		}
	})
}

// Data that the reconciler sets aside does not count as lost, so Watch leaves the new member alone.
func TestWatchOfDataSetAside(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(2, 0)
		a := w.hand()
		calls := watched(t, w, a)
		w.pass(10 * time.Second)
		w.locked(func() { a.n.stopEtcd("a guard stopped it") })
		if _, err := a.reconciler.do(w.ctx, a.member, Facts{}, "", Action{Verdict: SetAside, Why: "another generation runs"}); err != nil {
			w.locked(func() { w.fail("%v", err) })
		}
		w.pass(10 * time.Second)
		if got := calls(); len(got) > 0 {
			t.Errorf("applied again: %q", got)
		}
	})
}

// If a member is stopped because its data is gone, a wait for that member is cancelled with this cause.
func TestConfirmOfLostData(t *testing.T) {
	simulate(t, 1, quiet, func(w *world) {
		w.lived(2, 0)
		a := w.hand()
		watched(t, w, a)
		w.pass(10 * time.Second)
		ctx, end := a.reconciler.withGuard(w.ctx, a.member)
		defer end()
		w.locked(func() { a.n.stopEtcd("its disk failed"); a.n.wipe("it failed") })
		w.pass(20 * time.Second)
		if err := context.Cause(ctx); err == nil || !strings.Contains(err.Error(), "its data is gone") {
			t.Errorf("it waits on: %v", err)
		}
	})
}
