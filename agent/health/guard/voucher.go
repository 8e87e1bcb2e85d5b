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
	// checkEvery is how long a passed Check holds. Each costs a few requests.
	checkEvery = 10 * time.Minute
	checkLimit = 20 * time.Second
)

// Voucher keeps the consent of a master whose health.mode is replace. All fields are required.
type Voucher struct {
	Host    *host.Host
	Logger  *slog.Logger
	Members []Member

	Status func() *status.Status
	// Check returns nil if this node has etcd's only members, and the store has backups with deltas that are fit to restore.
	Check func(context.Context) error
	// CheckGroup returns nil if a group would launch a successor. An operator changes that just before working on the machine.
	CheckGroup func(context.Context) error
	// Armed reports whether the agent has armed the kernel's watchdog.
	Armed func(context.Context) bool

	renewed, checked time.Time
	asked            time.Time // when only the group was checked
	checkErr         error
	storeBoots       bool // as last known: the status lacks that while the master steps aside
}

// Run renews or withdraws the consent until ctx ends, and then leaves it for the next boot.
func (v *Voucher) Run(ctx context.Context) {
	for ctx.Err() == nil {
		if err := v.step(ctx); err != nil && ctx.Err() == nil {
			v.Logger.Debug("guard: consent", "error", err) // the check `disk` reports the cause
		}
		_ = sleep.For(ctx, lookEvery) // the loop ends with ctx
	}
}

func (v *Voucher) step(ctx context.Context) error {
	s := v.Status()
	if s.StoreCheck != nil && !s.StoreCheck.At.IsZero() {
		v.storeBoots = s.StoreCheck.Faults == 0
	}

	if objects(s) {
		v.renewed = time.Time{}
		return Withdraw(ctx, v.Host)
	}

	covers := coveredUntil(s)
	renews := v.storeBoots && !covers.IsZero()
	switch {
	case renews && time.Since(v.renewed) >= renewEvery:
		v.renewed = time.Now()
	case !renews && time.Since(v.asked) >= renewEvery && exists(v.Host, consentPath): // it stays valid while etcd is stopped
		v.asked = time.Now()
	default:
		return nil
	}

	asking, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	err := v.CheckGroup(asking)
	if err == nil && renews {
		err = v.checkStore(asking)
	}

	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		return Withdraw(ctx, v.Host)
	case !renews:
		return nil
	}
	return consent{Covers: covers, Members: v.Members, Watchdog: v.Armed(asking)}.write(ctx, v.Host, consentPath)
}

// checkStore calls Check, unless that has passed recently.
func (v *Voucher) checkStore(ctx context.Context) error {
	if v.checkErr != nil || time.Since(v.checked) >= checkEvery {
		v.checked, v.checkErr = time.Now(), v.Check(ctx)
	}
	return v.checkErr
}

// Withdraw has the next boot keep the machine, whatever happens to it.
func Withdraw(ctx context.Context, h *host.Host) error {
	if err := remove(ctx, h, trialPath); err != nil {
		return err
	}
	return remove(ctx, h, consentPath)
}

// objects reports whether a status shows other masters to judge this one, or that its successor would lack something.
func objects(s *status.Status) bool {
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
