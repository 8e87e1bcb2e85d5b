package lifecycle

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"rekindle/agent/aws"
)

// metadata reads the instance metadata service. A missing key returns aws.ErrNotFound.
type metadata interface {
	Get(ctx context.Context, key string) ([]byte, error)
}

// Notice announces the end of the instance.
type Notice struct {
	Why   string
	At    time.Time // when it ends; zero: when the group's termination hook is completed, or at any moment without one
	Early bool      // the group is unaware of it, so no hook is pending
	Group bool      // the Auto Scaling group has decided it
	Pool  bool      // it goes back to the group's warm pool, and may serve again

	Terminates bool // a spot interruption that neither stops nor hibernates it
	Shutdown   bool // the operating system has begun to shut down
}

// isInterruption reports whether EC2 takes a spot instance away.
func (n Notice) isInterruption() bool { return !n.Early && !n.Group && !n.Shutdown }

func (n Notice) String() string {
	if n.At.IsZero() {
		return n.Why
	}
	return n.Why + " at " + n.At.UTC().Format(time.DateTime) + " UTC"
}

// budget returns the time available for a step: at most limit, and leaving rest before the instance shuts down.
func (n Notice) budget(limit, rest time.Duration) time.Duration {
	if n.At.IsZero() {
		return limit
	}
	return min(limit, time.Until(n.At)-rest)
}

// The metadata keys and values that announce a shutdown.
const (
	spotKey         = "meta-data/spot/instance-action"
	rebalanceKey    = "meta-data/events/recommendations/rebalance"
	groupKey        = "meta-data/autoscaling/target-lifecycle-state"
	eventsKey       = "meta-data/events/maintenance/scheduled"
	stateTerminated = "Terminated"
	stateWarmed     = "Warmed:" // + Stopped, Hibernated, Running or Terminated
)

// terminates reports whether a target lifecycle state ends the instance, in service or in the warm pool.
func terminates(state string) bool { return strings.TrimPrefix(state, stateWarmed) == stateTerminated }

// eventMargin is added to the drain time before a scheduled event.
const eventMargin = time.Minute

// notice returns the most urgent current notice, or nil. ahead describes events that may follow later.
func (w *Watcher) notice(ctx context.Context) (now *Notice, ahead []string, err error) {
	if now := w.shutdown(ctx); now != nil {
		return now, nil, nil
	}
	up := w.upSince()
	isSpot := w.cloud.Instance.Lifecycle == "spot"
	if isSpot {
		text, err := w.read(ctx, spotKey)
		if err != nil {
			return nil, nil, err
		}
		now, err := spot(text)
		if err != nil || now != nil && (now.At.IsZero() || up.Before(now.At)) { // otherwise it has resumed since the notice
			return now, nil, err
		}
	}
	state, err := w.read(ctx, groupKey)
	if err != nil {
		return nil, nil, err
	}
	if terminates(state) {
		return &Notice{Why: "the Auto Scaling group terminates this instance", Group: true}, nil, nil
	}
	if strings.HasPrefix(state, stateWarmed) {
		return &Notice{Why: "the Auto Scaling group returns this instance to its warm pool", Group: true, Pool: true}, nil, nil
	}
	text, err := w.read(ctx, eventsKey)
	if err != nil {
		return nil, nil, err
	}
	events, err := scheduled(text, up)
	if err != nil {
		return nil, nil, err
	}
	for _, e := range events {
		if now == nil && e.Early && time.Until(e.At) < w.settings.Drain+eventMargin {
			now = &e
			continue
		}
		ahead = append(ahead, e.String())
	}
	if !isSpot {
		return now, ahead, nil
	}
	if text, err = w.read(ctx, rebalanceKey); err != nil || text == "" {
		return now, ahead, err
	}
	const why = "EC2 recommends replacing this spot instance, because an interruption is likely"
	if now == nil && w.settings.DrainOnRebalance {
		return &Notice{Why: why, Early: true}, ahead, nil
	}
	return now, append(ahead, why), nil
}

// spot reads {"action": "terminate", "time": "2026-03-14T11:22:43Z"}, or nothing.
func spot(text string) (*Notice, error) {
	if text == "" {
		return nil, nil
	}
	var parsed struct {
		Action string
		Time   time.Time
	}
	if err := json.Unmarshal([]byte(text), &parsed); err != nil {
		return nil, fmt.Errorf("imds: %s: %w", spotKey, err)
	}
	return &Notice{Why: "spot interruption: " + parsed.Action, At: parsed.Time, Terminates: parsed.Action == "terminate"}, nil
}

// stopping lists the event codes that stop, reboot or retire the instance. The remaining code, system-maintenance, may be only a brief
// network interruption, which only its description reveals.
var stopping = []string{"instance-stop", "instance-retirement", "instance-reboot", "system-reboot"}

// scheduled parses [{"NotBefore": "21 Jan 2019 09:00:43 GMT", "Code": "system-reboot", "Description": "...", "State": "active", ...}] and
// returns the earliest event first. Past events stay listed for a while, so it skips those from before the machine started or resumed.
// Notices without Early are only displayed.
func scheduled(text string, up time.Time) ([]Notice, error) {
	if text == "" {
		return nil, nil
	}
	var parsed []struct{ NotBefore, Code, Description, State string }
	if err := json.Unmarshal([]byte(text), &parsed); err != nil {
		return nil, fmt.Errorf("imds: %s: %w", eventsKey, err)
	}
	var all []Notice
	for _, e := range parsed {
		at, err := time.Parse("2 Jan 2006 15:04:05 MST", e.NotBefore)
		if e.State == "completed" || e.State == "canceled" || err == nil && up.After(at) {
			continue
		}
		all = append(all, Notice{Why: "scheduled event " + e.Code + ": " + e.Description, At: at, Early: err == nil && slices.Contains(stopping, e.Code)})
	}
	slices.SortStableFunc(all, func(a, b Notice) int { return cmp.Or(a.At.Compare(b.At), strings.Compare(a.Why, b.Why)) })
	return all, nil
}

// read returns a metadata value, or "" if the key is missing.
func (w *Watcher) read(ctx context.Context, key string) (string, error) {
	data, err := w.metadata.Get(ctx, key)
	if errors.Is(err, aws.ErrNotFound) {
		return "", nil
	}
	return strings.TrimSpace(string(data)), err
}
