package apply

import (
	"fmt"
	"strings"

	"rekindle/agent/status/reasons"
)

// Report lists an apply's changes in order.
type Report struct {
	Changes  []Change `json:"changes,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Leftovers say which files and units of earlier plans could not be removed, and why. The next apply tries again.
	Leftovers []string `json:"leftovers,omitempty"`
}

// Empty reports whether nothing was changed.
func (r Report) Empty() bool { return len(r.Changes) == 0 }

// Change describes one change to the machine.
type Change struct {
	Kind   string `json:"kind"`   // dir, file, asset, cert, etcd or unit
	Name   string `json:"name"`   // its path, name of the etcd cluster, or name of the unit
	Action string `json:"action"` // create, update, renew, chmod, remove, restore; start, restart, reload, stop, enable, disable
	Detail string `json:"detail,omitempty"`
	// Drift is set when the machine changed and the plan did not.
	Drift bool `json:"drift,omitempty"`
}

// String formats the change as one line.
func (c Change) String() string {
	line := c.Action + " " + c.Kind + " " + c.Name
	if c.Detail != "" {
		line += ": " + c.Detail
	}
	return line
}

// Error describes a failed apply.
type Error struct {
	Step   string
	Report Report // the changes made before the failure
	Err    error
	// Harmless is set if the apply failed before it could disturb anything that runs.
	Harmless bool
	// Locked is set if it failed in placing files under the restart lock, so each repetition may interrupt a service in vain.
	Locked bool
}

func (e *Error) Error() string {
	switch n := len(e.Report.Changes); n {
	case 0:
		return fmt.Sprintf("apply: %s: %v; nothing was changed", e.Step, e.Err)
	case 1:
		return fmt.Sprintf("apply: %s: %v; 1 change was made: %s", e.Step, e.Err, e.Report.Changes[0])
	default:
		return fmt.Sprintf("apply: %s: %v; %d changes were made, the last: %s", e.Step, e.Err, n, e.Report.Changes[n-1])
	}
}

func (e *Error) Unwrap() error { return e.Err }

// withReason gives err a reason, unless it has one.
func withReason(reason reasons.Reason, err error) error {
	if r, _ := reasons.Of(err); err == nil || r != reasons.Unknown {
		return err
	}
	return reasons.Fail(reason, "", err)
}

// errorList is several errors that print on one line.
type errorList []error

func (p errorList) err() error {
	switch len(p) {
	case 0:
		return nil
	case 1:
		return p[0]
	}
	return p
}

func (p errorList) Error() string {
	texts := make([]string, len(p))
	for i, err := range p {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

func (p errorList) Unwrap() []error { return p }
