// Package repair checks a node, restarts unresponsive units, and requests a replacement instance when that would help.
//
// To add a check, add a probe of package probe to policy, and the check to docs/explanations/health.md.
package repair

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/health/probe"
	"rekindle/agent/status"
)

// Check is one health check of the node.
type Check struct {
	Name string
	// Limit is how long it must fail before it counts.
	Limit time.Duration
	// Every is the interval between runs. Zero means every round of the watcher.
	Every time.Duration
	// Unit, if set, is restarted when the check fails.
	Unit string
	// Replace is set if a new machine fixes the failure. Problems caused by pods, the configuration or the cluster would recur.
	Replace bool
	// Probe returns the problem, with a text that is stable while it lasts. It wraps ErrUnknown if the result is inconclusive.
	Probe func(ctx context.Context) error

	of probe.Name // the probe that Probe runs
}

// ErrUnknown means that a check was inconclusive: it neither passed nor failed.
var ErrUnknown = probe.ErrUnknown

// probeTimeout bounds a check. A timeout is a failure, because a hung disk never responds.
const probeTimeout = 10 * time.Second

// prober runs a check repeatedly.
type prober struct {
	Check
	pending chan error // the result of a timed-out attempt; no new attempt starts until it arrives
}

func (q *prober) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if q.pending == nil {
		pending := make(chan error, 1)
		q.pending = pending
		go func() { pending <- q.Probe(ctx) }()
	}
	select {
	case err := <-q.pending:
		q.pending = nil
		return err
	case <-time.After(probeTimeout + time.Second): // a probe that honours ctx has returned by now
		return fmt.Errorf("no answer within %s", probeTimeout)
	}
}

// isIdle waits for a timed-out attempt, drops its result, and reports whether the attempt has ended.
func (q *prober) isIdle(ctx context.Context) bool {
	if q.pending != nil {
		_ = q.run(ctx) // that result says nothing about the next attempt
	}
	return q.pending == nil
}

// Run runs a check once and returns its result.
func Run(ctx context.Context, c Check) status.Check {
	return result(c.Name, (&prober{Check: c}).run(ctx), time.Now())
}

func result(name string, err error, since time.Time) status.Check {
	r := status.Check{Name: name, State: status.CheckOK, Since: since}
	switch {
	case errors.Is(err, ErrUnknown):
		r.State, r.Message = status.CheckUnknown, err.Error()
	case err != nil:
		r.State, r.Message = status.CheckFailed, err.Error()
	}
	return r
}
