package status

import (
	"time"

	"rekindle/agent/status/reasons"
	"rekindle/internal/secret"
)

// Booting records that the node is booting, possibly again. message names the current stage and may be empty.
func (r *Recorder) Booting(message string) {
	r.enter(StateBooting, reasons.Booting, message, "")
}

// Ready records that the node matches its plan.
func (r *Recorder) Ready() {
	r.enter(StateReady, reasons.Ready, "", "")
	r.update(func(s *Status) {
		if s.Boot.Ready.IsZero() {
			s.Boot.Ready = time.Now()
			s.Boot.Seconds = seconds(s.Boot.Ready.Sub(s.Boot.Started))
		}
	})
}

// Degrade records that the node is serving, but that err needs an operator's attention. Ready clears it.
func (r *Recorder) Degrade(err error) {
	reason, hint := reasons.Explain(err)
	r.enter(StateDegraded, reason, reasons.Message(err), hint)
}

// Fail records that the node did not come up, and why.
func (r *Recorder) Fail(err error) {
	reason, hint := reasons.Explain(err)
	r.enter(StateFailed, reason, reasons.Message(err), hint)
}

func (r *Recorder) enter(state State, reason reasons.Reason, message, hint string) {
	message = secret.Mask(message)
	r.update(func(s *Status) {
		if s.State != state || s.Reason != reason {
			s.Since = time.Now()
		}
		s.State, s.Reason, s.Message, s.Hint = state, reason, message, hint
	})
}

// seconds returns d in seconds, rounded to the millisecond to keep output and diffs readable.
func seconds(d time.Duration) float64 {
	return float64(d.Round(time.Millisecond).Milliseconds()) / 1000
}
