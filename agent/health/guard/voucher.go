package guard

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"rekindle/agent/host"
	"rekindle/agent/status"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

const (
	// renewEvery is how often the consent is written, which costs a disk sync.
	renewEvery = 30 * time.Second
	// unstored is how much of etcd's writes a consent may cost. It has to outlast a renewal and a delta.
	unstored = time.Minute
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
	// Check returns nil if this node has etcd's only members, the store has backups with deltas that are fit to restore, and a group
	// would launch a successor.
	Check func(context.Context) error
	// Armed reports whether the agent has armed the kernel's watchdog.
	Armed func(context.Context) bool

	renewed, checked time.Time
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

	stored := storedUntil(s)
	switch {
	case objects(s):
		v.renewed = time.Time{}
		return Withdraw(ctx, v.Host)
	case !v.storeBoots || stored.IsZero() || time.Since(v.renewed) < renewEvery:
		return nil
	}

	v.renewed = time.Now()
	asking, cancel := context.WithTimeout(ctx, checkLimit)
	defer cancel()
	if v.checkErr != nil || time.Since(v.checked) >= checkEvery {
		v.checked, v.checkErr = time.Now(), v.Check(asking)
	}
	if ctx.Err() != nil {
		return nil
	}
	if v.checkErr != nil {
		return Withdraw(ctx, v.Host)
	}
	return consent{Covers: stored.Add(unstored), Members: v.Members, Watchdog: v.Armed(asking)}.write(ctx, v.Host, consentPath)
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
	return slices.ContainsFunc(s.Etcd, func(e status.Etcd) bool { return len(e.Members) > 1 }) ||
		slices.ContainsFunc(s.Warnings, func(w status.Warning) bool { return slices.Contains(unfit, w.Reason) })
}

// storedUntil returns the time before which the store has all writes of all members. It is zero if that is not known.
func storedUntil(s *status.Status) (until time.Time) {
	for i, e := range s.Etcd {
		if e.Delta == nil {
			return time.Time{}
		}
		if i == 0 || e.Delta.Proved.Before(until) {
			until = e.Delta.Proved
		}
	}
	return until
}
