package route53

import (
	"net/netip"
	"time"

	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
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
func (r *Reconciler) Status() Status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

// succeeded records that Route 53 is available.
func (r *Reconciler) succeeded() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.status.State != Ready {
		r.o.Logger.Info("route53: available", "zone", r.status.Zone)
	}
	r.failures = 0
	r.status.State, r.status.Error, r.status.Hint = Ready, "", ""
}

// failed records an error and schedules the retry.
func (r *Reconciler) failed(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	first := firstBackoff
	if conflicting(err) {
		r.metrics.conflicts.Inc()
		first = conflictBackoff
	}
	r.due = time.Now().Add(min(sleep.Jitter(sleep.Backoff(r.failures, first, maxBackoff)), maxBackoff))
	r.failures++
	r.status.State, r.status.Error, r.status.NextTry = stateOf(err), reasons.Message(err), r.due
	_, r.status.Hint = reasons.Explain(err)
}

// logFailure logs a warning, unless Route 53 is not in use: no zone is configured and none was ever found. That is normal in isolated
// networks, so it is logged only once.
func (r *Reconciler) logFailure(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	state := r.status.State
	if r.o.ZoneID+r.o.ZoneName+r.status.Zone != "" || state != Missing && state != Silent {
		r.absent = ""
		r.o.Logger.Warn("route53: cannot sync the records", "zone", r.status.Zone, "error", err)
		return
	}
	if r.absent != state {
		r.absent = state
		r.o.Logger.Info("route53: no zone is known; continuing without Route 53", "error", err)
	}
}
