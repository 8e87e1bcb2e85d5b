package status

import (
	"slices"
	"time"

	"rekindle/agent/log"
	"rekindle/agent/reasons"
)

// Booting records that the node is booting, possibly again. message names the current stage and may be empty.
func (b *Recorder) Booting(message string) {
	b.enter(StateBooting, reasons.Booting, message, "")
}

// Ready records that the node matches its plan.
func (b *Recorder) Ready() {
	b.enter(StateReady, reasons.Ready, "", "")
	b.update(func(s *Status) {
		if s.Boot.Ready.IsZero() {
			s.Boot.Ready = time.Now()
			s.Boot.Seconds = seconds(s.Boot.Ready.Sub(s.Boot.Started))
		}
	})
}

// Degrade records that the node is serving, but that err needs an operator's attention. Ready clears it.
func (b *Recorder) Degrade(err error) {
	reason, hint := reasons.Explain(err)
	b.enter(StateDegraded, reason, reasons.Message(err), hint)
}

// Fail records that the node did not come up, and why.
func (b *Recorder) Fail(err error) {
	reason, hint := reasons.Explain(err)
	b.enter(StateFailed, reason, reasons.Message(err), hint)
}

func (b *Recorder) enter(state State, reason reasons.Reason, message, hint string) {
	message = log.Redact(message)
	b.update(func(s *Status) {
		if s.State != state || s.Reason != reason {
			s.Since = time.Now()
		}
		s.State, s.Reason, s.Message, s.Hint = state, reason, message, hint
	})
}

// Warn adds a warning. Repeating a reason and message keeps the original timestamp. An empty hint selects the reason's default.
func (b *Recorder) Warn(reason reasons.Reason, hint, message string) {
	message = log.Redact(message)
	b.update(func(s *Status) { s.warn(reason, hint, message) })
}

func (s *Status) warn(reason reasons.Reason, hint, message string) {
	if hint == "" {
		hint = reason.Hint()
	}
	if !slices.ContainsFunc(s.Warnings, func(w Warning) bool { return w.Reason == reason && w.Message == message }) {
		s.Warnings = append(s.Warnings, Warning{Reason: reason, Message: message, Hint: hint, Since: time.Now()})
	}
}

// SetWarnings replaces the warnings with this reason. Unchanged ones keep their timestamp. An empty hint selects the reason's default.
func (b *Recorder) SetWarnings(reason reasons.Reason, hint string, messages ...string) {
	redacted := make([]string, 0, len(messages))
	for _, message := range messages {
		redacted = append(redacted, log.Redact(message))
	}
	b.update(func(s *Status) {
		s.Warnings = slices.DeleteFunc(s.Warnings, func(w Warning) bool {
			return w.Reason == reason && !slices.Contains(redacted, w.Message)
		})
		for _, message := range redacted {
			s.warn(reason, hint, message)
		}
	})
}

// Resolve removes the warnings with this reason.
func (b *Recorder) Resolve(reason reasons.Reason) { b.SetWarnings(reason, "") }

// seconds returns d in seconds, rounded to the millisecond to keep output and diffs readable.
func seconds(d time.Duration) float64 {
	return float64(d.Round(time.Millisecond).Milliseconds()) / 1000
}
