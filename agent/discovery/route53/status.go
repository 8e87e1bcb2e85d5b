package route53

import (
	"net/netip"
	"time"

	"rekindle/agent/reasons"
	"rekindle/agent/sleep"
)

// Availability describes whether Route 53 is usable, and when it is queried next.
type Availability struct {
	State State
	// Error is the last failure, and Hint what to do about it; empty while State is ready.
	Error   string
	Hint    string
	NextTry time.Time
}

// Status is the Reconciler's state, for operators.
type Status struct {
	Availability
	Zone      string // id
	ZoneName  string
	LastRead  time.Time
	LastWrite time.Time
	Foreign   []string     // wanted names that this cluster does not own, and why
	Held      []netip.Addr // would be removed if this master saw a majority
}

// Status returns the current state.
func (k *Reconciler) Status() Status {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.status
}

// succeeded records that Route 53 is available.
func (k *Reconciler) succeeded() {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.status.State != Ready {
		k.o.Logger.Info("route53: available", "zone", k.status.Zone)
	}
	k.failures = 0
	k.status.State, k.status.Error, k.status.Hint = Ready, "", ""
}

// failed records an error and schedules the retry.
func (k *Reconciler) failed(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	first := firstBackoff
	if conflicting(err) {
		k.metrics.conflicts.Inc()
		first = afterConflict
	}
	k.due = time.Now().Add(min(sleep.Jitter(sleep.Backoff(k.failures, first, maxBackoff)), maxBackoff))
	k.failures++
	k.status.State, k.status.Error, k.status.NextTry = stateOf(err), reasons.Message(err), k.due
	_, k.status.Hint = reasons.Explain(err)
}

// logFailure logs a warning, unless Route 53 is not in use: no zone is configured and none was ever found. That is normal in isolated
// networks, so it is logged only once.
func (k *Reconciler) logFailure(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	state := k.status.State
	if k.o.ZoneID+k.o.ZoneName+k.status.Zone != "" || state != Missing && state != Silent {
		k.absent = ""
		k.o.Logger.Warn("route53: cannot sync the records", "zone", k.status.Zone, "error", err)
		return
	}
	if k.absent != state {
		k.absent = state
		k.o.Logger.Info("route53: no zone is known; continuing without Route 53", "error", err)
	}
}
