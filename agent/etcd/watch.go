package etcd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"rekindle/agent/etcd/datadir"
	"rekindle/agent/plan"
	"rekindle/agent/store"
)

// Watch polls the record while the member runs, until ctx ends. It stops the member as soon as the record no longer places it here, adds
// new members to the hosts file, and completes the member's own membership change. It calls resync when the plan must be applied again.
func (r *Reconciler) Watch(ctx context.Context, member plan.Etcd, every time.Duration, resync func(why string)) {
	w := &watch{Reconciler: r, member: member, resync: resync}
	for r.pause(ctx, every) == nil {
		if err := w.poll(ctx); err != nil && ctx.Err() == nil {
			r.Logger.Warn("etcd watch", "etcd", member.Name, "error", err)
		}
	}
}

// downAfter is how long a member may be down before the plan is applied again. systemd or the kubelet normally restarts it sooner.
const downAfter = 30 * time.Second

type watch struct {
	*Reconciler
	member plan.Etcd
	resync func(string)
	down   time.Time // when etcd was first seen down
	ran    bool      // etcd has run since its data was last found missing
	moves  int       // the value of dataMoves when etcd was last seen running
}

// stopIfDataLost keeps etcd from being restarted after its data has disappeared. A member that starts empty under its old ID has
// forgotten its votes and acknowledgements. Data that the reconciler moved itself does not count as lost.
func (w *watch) stopIfDataLost(ctx context.Context) error {
	gone, err := w.Disk.Gone(ctx, w.member)
	if err != nil || !gone || w.moves != w.dataMoves(w.member) {
		return err
	}
	const why = "its data is gone"
	if err := w.stop(ctx, w.member, why); err != nil {
		return err
	}
	w.ran = false
	w.resync("etcd " + w.member.Name + ": " + why)
	return nil
}

func (w *watch) poll(ctx context.Context) error {
	moves := w.dataMoves(w.member)
	busy, err := w.Disk.Busy(ctx, w.member)
	if err != nil {
		return err
	}
	if !busy {
		if w.ran {
			if err := w.stopIfDataLost(ctx); err != nil {
				return err
			}
		}
		if w.down.IsZero() {
			w.down = time.Now()
		}
		if time.Since(w.down) >= downAfter {
			w.down = time.Now()
			w.resync("etcd " + w.member.Name + " does not run")
		}
		return nil
	}
	w.down, w.ran, w.moves = time.Time{}, true, moves
	facts, halted, err := w.guard(ctx, w.member)
	if halted != "" {
		w.resync("etcd " + w.member.Name + ": " + halted)
	}
	if err != nil || halted != "" || facts.Found.State != datadir.Busy || facts.Record == nil {
		return err
	}
	if err := w.updateHosts(ctx, w.member, facts.ownRecord()); err != nil {
		return err
	}
	if w.unfinished(facts) && w.serves(ctx) {
		more, err := w.confirm(ctx, w.member)
		if more && err == nil { // a promotion has two steps, and the only voter may be waiting for both
			_, err = w.confirm(ctx, w.member)
		}
		if errors.Is(err, errAgain) || errors.Is(err, store.ErrConflict) {
			err = nil
		}
		return err
	}
	return nil
}

// serves probes the member once. A member is only confirmed after it has served.
func (w *watch) serves(ctx context.Context) bool {
	if w.WaitHealthy == nil {
		return Healthy(ctx, w.member) == nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return w.WaitHealthy(ctx, w.member) == nil
}

// guard stops a member that must not keep running, and returns the reason.
func (r *Reconciler) guard(ctx context.Context, member plan.Etcd) (facts Facts, halted string, err error) {
	facts, was, err := r.observe(ctx, member)
	if err != nil || facts.Found.State != datadir.Busy {
		return facts, "", err
	}
	action := r.decide(ctx, member, &facts)
	if action.Verdict == Relist {
		r.Logger.Warn("putting this member back into the lineage", "etcd", member.Name, "why", action.Why)
		return facts, "", r.relist(ctx, member, facts, was)
	}
	if action.Verdict == PutBack {
		return facts, "", r.putBack(ctx, member.Name, facts, was)
	}
	if action.Verdict != Halt {
		return facts, "", nil
	}
	return facts, action.Why, r.stop(ctx, member, action.Why)
}

// stop stops a member and records that, so that a wait for its health is cancelled.
func (r *Reconciler) stop(ctx context.Context, member plan.Etcd, why string) error {
	r.Logger.Warn("stopping etcd", "etcd", member.Name, "why", why)
	err := r.Halt(ctx, member)
	if err == nil {
		r.memory().of(member.Name, func(w *clusterMemory) { w.haltReason, w.halts, w.haltedAt = why, w.halts+1, time.Now() })
	}
	return err
}

// How often a starting member is checked, and how long it may stay down before a new decision is needed. A learner's initial member list
// may be out of date, or the learner may have been removed.
const (
	guardEvery   = 5 * time.Second
	startsWithin = 2 * time.Minute
)

// withGuard returns a context that is cancelled if the member is stopped or does not start, since it would never become healthy.
func (r *Reconciler) withGuard(ctx context.Context, member plan.Etcd) (context.Context, func()) {
	ctx, end := context.WithCancelCause(ctx)
	before, _ := r.halted(member)
	var group sync.WaitGroup
	group.Go(func() {
		for ran := time.Now(); r.pause(ctx, guardEvery) == nil; {
			facts, _, err := r.guard(ctx, member)
			times, why := r.halted(member)
			switch {
			case err != nil:
				r.Logger.Info("etcd watch", "etcd", member.Name, "error", err)
			case times != before: // by Watch, or just now
				end(fmt.Errorf("etcd %s was stopped: %s", member.Name, why))
			case facts.Found.State == datadir.Busy:
				ran = time.Now()
			case time.Since(ran) >= startsWithin:
				end(fmt.Errorf("etcd %s has not run for %s", member.Name, startsWithin))
			}
		}
	})
	return ctx, func() {
		end(nil)
		group.Wait()
	}
}

// unfinished reports whether Confirm has something left to do.
func (w *watch) unfinished(facts Facts) bool {
	mine := facts.Record.Named(facts.Found.Marker.Member)
	if mine == nil || mine.Instance != w.Instance {
		return false
	}
	return facts.Record.State != Running || facts.Found.Marker.Fresh || mine.Learner || w.unnamed(facts.Record)
}
