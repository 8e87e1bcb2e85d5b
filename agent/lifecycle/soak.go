package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/facts"
	"rekindle/agent/health/probe"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/human"
	"rekindle/internal/pace"
	"rekindle/internal/sleep"
)

const (
	// soakProbeInterval is shorter than systemd's pause before it restarts the kubelet, so that a crash is seen.
	soakProbeInterval = time.Second
	// soakBeginsWithin is how long the probes that readiness does not need may take to pass for the first time.
	soakBeginsWithin = time.Minute
)

// masterSoak is how long a spare master must work before its group may terminate an old one. It adds to each master's replacement.
var masterSoak = pace.Scaled(2 * time.Minute)

// soak is how a new instance proves itself, between being ready and going into service.
type soak struct {
	image  string
	length time.Duration
	counts func(probe.Failure) bool
	needed func(context.Context) bool // false ends the soak
}

// soakOf returns an instance's soak. Only a trial's node and a spare master have one.
func (l *Launch) soakOf(cloud node.Cloud, isServer bool) soak {
	if text := cloud.Tags[facts.TagTrial]; text != "" {
		length, err := time.ParseDuration(text)
		if err != nil {
			length = masterSoak
			l.Logger.Warn("the tag "+facts.TagTrial+" is not a duration such as 5m", "value", text, "soak", length)
		}
		return soak{image: cloud.Instance.ImageID, length: length,
			counts: func(probe.Failure) bool { return true }, needed: func(context.Context) bool { return true }}
	}

	return soak{
		image:  cloud.Instance.ImageID,
		length: masterSoak,
		// A minor failure may be the whole cluster's, and must not keep the masters from their way back.
		counts: func(f probe.Failure) bool {
			return !f.Minor || f.Component == probe.KubeletUnit || f.Component == probe.ContainerdUnit
		},
		needed: func(ctx context.Context) bool {
			return isServer && predecessors(l.group(ctx, cloud), cloud.Instance.ID) != nil
		},
	}
}

// awaitSoak returns when no probe has failed for the soak's length, or when ctx ends. A failure degrades the node until then. That stops
// the heartbeats, so the group abandons a node that keeps failing.
func (l *Launch) awaitSoak(ctx context.Context, s soak) {
	if !s.needed(ctx) {
		return
	}
	wait := progress.WaitingOn(ctx, "soak", "this new node to work for "+human.Duration(s.length))
	defer wait.Done()
	defer l.Degrade(nil)

	began, hasWorked := time.Now(), false
	for since := began; time.Since(since) < s.length; {
		failures := slices.DeleteFunc(l.Failures(ctx), func(f probe.Failure) bool { return !s.counts(f) })
		if len(failures) > 0 {
			since = time.Now()
			wait.Update(failures[0].Component + ": " + failures[0].Why)
		}

		certain := slices.IndexFunc(failures, func(f probe.Failure) bool { return !f.Unknown })
		switch late := time.Since(began) > soakBeginsWithin; {
		case len(failures) == 0:
			hasWorked = true
		case ctx.Err() == nil && (late || hasWorked && certain >= 0):
			f := failures[max(0, certain)]
			l.Degrade(reasons.Fail(reasons.SoakFailed, "", fmt.Errorf("%s on %s: %s", f.Component, s.image, f.Why)))
		}

		if sleep.For(ctx, soakProbeInterval) != nil || !s.needed(ctx) {
			return
		}
	}
	l.Logger.Info("the soak has passed", "length", s.length)
}
