package guard

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"rekindle/agent/health/proof"
	"rekindle/agent/host"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

const (
	// renewEvery is how often the consent is written, which costs a disk sync and two requests to Auto Scaling.
	renewEvery = 30 * time.Second
	// lookEvery is how often the status is read. The first consent after a boot ends its trial.
	lookEvery = 2 * time.Second
	// checkEvery is how long a passed Check stays valid. Each Check costs a few requests.
	checkEvery = 10 * time.Minute
	checkLimit = 20 * time.Second
)

// Renewer renews the consent of a master whose health.mode is replace. All fields are required.
type Renewer struct {
	Host    *host.Host
	Logger  *slog.Logger
	Members []Member

	Status func() *status.Status
	// Check returns nil if this node has etcd's only members, and the store has backups with deltas that are fit to restore.
	Check func(context.Context) error
	// CheckGroup returns nil if a group would launch a successor. An operator may suspend the group just before working on the machine.
	CheckGroup func(context.Context) error
	// Armed reports whether the agent has armed the kernel's watchdog.
	Armed func(context.Context) bool

	renewed, checked time.Time
	asked            time.Time // when only the group was checked
	checkErr         error
	storeBoots       bool // the last store check found no fault; the status lacks the check while the master steps aside
}

// Run renews or withdraws the consent until ctx ends. The last consent stays on the disk for the next boot.
func (r *Renewer) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if err := r.step(ctx); err != nil && ctx.Err() == nil {
			r.Logger.Debug("guard: consent", "error", err) // the check `disk` reports the cause
		}
		_ = sleep.For(ctx, lookEvery) // the loop ends with ctx
	}
}

func (r *Renewer) step(ctx context.Context) error {
	s := r.Status()
	if s.StoreCheck != nil && !s.StoreCheck.At.IsZero() {
		r.storeBoots = s.StoreCheck.Faults == 0
	}

	if forbidsConsent(s) {
		r.renewed = time.Time{}
		return Withdraw(ctx, r.Host)
	}

	covers := coveredUntil(s)
	renews := r.storeBoots && !covers.IsZero()
	switch {
	case renews && time.Since(r.renewed) >= renewEvery:
		r.renewed = time.Now()
	case !renews && time.Since(r.asked) >= renewEvery && exists(r.Host, consentPath): // the consent stays valid while etcd is stopped
		r.asked = time.Now()
	default:
		return nil
	}

	asking, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	err := r.CheckGroup(asking)
	if err == nil && renews {
		err = r.checkStore(asking)
	}

	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return Withdraw(ctx, r.Host)
	case !renews:
		return nil
	}
	return consent{Covers: covers, Members: r.Members, Watchdog: r.Armed(asking)}.write(ctx, r.Host, consentPath)
}

// checkStore calls Check, unless Check has passed recently.
func (r *Renewer) checkStore(ctx context.Context) error {
	if r.checkErr != nil || time.Since(r.checked) >= checkEvery {
		r.checked, r.checkErr = time.Now(), r.Check(ctx)
	}
	return r.checkErr
}

// Withdraw removes the consent, so the guard does not power the machine off at the next boot.
func Withdraw(ctx context.Context, h *host.Host) error {
	if err := remove(ctx, h, trialPath); err != nil {
		return err
	}
	return remove(ctx, h, consentPath)
}

// forbidsConsent reports whether other masters can judge this master, or its successor would lack something.
func forbidsConsent(s *status.Status) bool {
	unfit := []reasons.Reason{reasons.EtcdNoBackup, reasons.EtcdDrillFailed, reasons.StoreIncomplete}
	return proof.MayGo(s.Warnings) != nil ||
		slices.ContainsFunc(s.Etcd, func(e status.Etcd) bool { return len(e.Members) > 1 }) ||
		slices.ContainsFunc(s.Warnings, func(w status.Warning) bool { return slices.Contains(unfit, w.Reason) })
}

// coveredUntil returns the time up to which the writes of all members may go with the disk. It is zero if that is not known.
func coveredUntil(s *status.Status) (until time.Time) {
	for i, e := range s.Etcd {
		if covers := proof.Covers(e); i == 0 || covers.Before(until) {
			until = covers
		}
	}
	return until
}
