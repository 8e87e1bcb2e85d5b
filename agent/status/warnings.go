package status

import (
	"slices"
	"strings"
	"time"

	"rekindle/agent/status/reasons"
	"rekindle/internal/secret"
)

// Warn adds a warning. Repeating a reason and message keeps the original timestamp. An empty hint selects the reason's default.
func (r *Recorder) Warn(reason reasons.Reason, hint, message string) {
	message = secret.Mask(message)
	r.update(func(s *Status) { s.warn(reason, hint, message) })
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
func (r *Recorder) SetWarnings(reason reasons.Reason, hint string, messages ...string) {
	redacted := make([]string, 0, len(messages))
	for _, message := range messages {
		redacted = append(redacted, secret.Mask(message))
	}
	r.update(func(s *Status) {
		s.Warnings = slices.DeleteFunc(s.Warnings, func(w Warning) bool {
			return w.Reason == reason && !slices.Contains(redacted, w.Message)
		})
		for _, message := range redacted {
			s.warn(reason, hint, message)
		}
	})
}

// Resolve removes the warnings with this reason.
func (r *Recorder) Resolve(reason reasons.Reason) { r.SetWarnings(reason, "") }

// warnOrResolve sets a warning from err and its hint, or clears the warning if err is nil.
func (r *Recorder) warnOrResolve(reason reasons.Reason, err error) {
	if err == nil {
		r.Resolve(reason)
		return
	}
	_, hint := reasons.Of(err)
	r.SetWarnings(reason, hint, sanitize(reasons.Message(err), discoveryTextLimit))
}

// updateWarning sets the single warning with this reason and prefix. The warning keeps its timestamp when its text changes. An empty text
// removes it.
func (s *Status) updateWarning(reason reasons.Reason, prefix, hint, text string) {
	is := func(w Warning) bool { return w.Reason == reason && strings.HasPrefix(w.Message, prefix) }
	i := slices.IndexFunc(s.Warnings, is)
	switch {
	case text == "":
		s.Warnings = slices.DeleteFunc(s.Warnings, is)
	case i < 0:
		s.warn(reason, hint, prefix+text)
	default:
		s.Warnings[i].Message = prefix + text
		if hint != "" {
			s.Warnings[i].Hint = hint
		}
	}
}
