package repair

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/health/probe"
	"rekindle/agent/health/proof"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/status"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/egress"
	"rekindle/internal/sleep"
)

// SubjectPath is where the agent saves the Subject.
const SubjectPath = "/run/rekindle/health.json"

const (
	// checkInterval is how often the checks run. Less finds problems sooner, but each round costs a disk sync.
	checkInterval = 30 * time.Second
	// The attempts and backoff for restarting an unresponsive unit. They are limited because others depend on the unit.
	maxRestarts = 3
	firstPause  = 2 * time.Minute
	lastPause   = 10 * time.Minute
	// restartLimit bounds one restart, including the wait for the restart lock.
	restartLimit = 5 * time.Minute
)

// Watcher monitors one node's health.
type Watcher struct {
	*node.Base
	Settings
	Instance string

	// Restart restarts a unit on this node once the cluster can tolerate it.
	Restart    func(ctx context.Context, unit string) error
	OwnServer  func() (*kube.Client, error) // for the node's usual API server, which is local on a master
	AnyServer  func() (*kube.Client, error) // for any healthy API server
	BucketURL  func(ctx context.Context, region, bucket string) (string, error)
	StoreRoute egress.Route
	NewPods    probe.NewPods
	NodeLost   chan struct{} // the Node has gone without a deletion, as in a restore of etcd
	OnlyMaster *OnlyMaster   // nil unless the node has an API server and etcd

	apiDown  bool   // this master's API server fails
	reported string // the checks that the Node's condition names

	history   history
	saved     string // the history on the disk
	writer    prober // of the history
	reader    prober // of etcd's logs
	lastRound time.Time

	// The only master's state.
	isOnlyMaster bool
	logs         []proof.Log // as of the last round
	otherCauseAt time.Time   // when a failure last had a possible cause outside the machine
	due          time.Time   // of the next cure
	curing       string      // the next cure, for the status
}

// saveChecks returns this node's checks, and saves their Subject for `rekindle health`.
func (w *Watcher) saveChecks(ctx context.Context) []Check {
	var timeURL string
	if w.Bucket != "" {
		url, err := w.BucketURL(ctx, w.Region, w.Bucket)
		if err != nil {
			w.Logger.Warn("health: no time source for the clock check", "error", err)
		}
		timeURL = url
	}
	subject := Subject{Want: w.Want, Time: timeURL, TimeRoute: w.StoreRoute}
	data, err := json.Marshal(subject)
	if err == nil {
		err = node.WriteDurably(ctx, w.Host, SubjectPath, data, 0o600)
	}
	if err != nil {
		w.Logger.Warn("cannot save this node's checks for `rekindle health`", "error", err)
	}
	all := checksOf(probe.Machine{Base: w.Base, Want: &w.Want, Time: timeURL, TimeRoute: w.StoreRoute, Registers: w.Registers, NewPods: w.NewPods})
	for i := range all {
		if all[i].Unit == probe.KubeletUnit && w.Registers {
			all[i].Probe = w.registered(all[i].Probe)
		}
	}
	return all
}

// LoadChecks returns the checks for the Subject that the agent saved.
func LoadChecks(b *node.Base) ([]Check, error) {
	data, err := b.Host.Read(SubjectPath)
	if err != nil {
		return nil, err
	}
	var subject Subject
	if err := json.Unmarshal(data, &subject); err != nil {
		return nil, fmt.Errorf("%s: %w", SubjectPath, err)
	}
	return checksOf(probe.Machine{Base: b, Want: &subject.Want, Time: subject.Time, TimeRoute: subject.TimeRoute}), nil
}

// checkState tracks a check since the agent started.
type checkState struct {
	prober
	err       error
	lastRun   time.Time
	since     time.Time   // when the check entered its current state
	hasPassed bool        // the check has passed since the agent started, or before with the same publication
	restarts  sleep.Pacer // of its unit
	down      bool        // its unit was not running when a restart was due
}

// Run watches until ctx ends. It can be called again after it has returned.
func (w *Watcher) Run(ctx context.Context) { w.watch(ctx, w.saveChecks) }

func (w *Watcher) watch(ctx context.Context, checks func(context.Context) []Check) {
	if !w.Health.Does(config.HealthReport) {
		w.withdraw(ctx)
		return
	}
	ctx = progress.WithWaits(ctx, w.Recorder)
	w.Recorder.SetHealing(&status.Healing{Mode: w.Health.Mode, ReplaceAfter: w.Health.ReplaceAfter.Seconds()})
	w.loadHistory()
	defer func() {
		w.history.Watching = false
		w.noteStored()
		_ = w.saveHistory(context.WithoutCancel(ctx)) // saveHistory logs the error
	}()

	var all []*checkState
	for _, c := range checks(ctx) {
		all = append(all, &checkState{prober: prober{Check: c}})
	}
	for {
		w.runChecks(ctx, all)
		if ctx.Err() != nil {
			return
		}
		w.act(ctx, all)

		pause := sleep.Jitter(checkInterval)
		if left := time.Until(w.due); left > 0 {
			pause = min(pause, left)
		}
		w.rest(ctx, pause)
		if ctx.Err() != nil {
			return
		}
	}
}

// rest waits for the next round of checks.
func (w *Watcher) rest(ctx context.Context, pause time.Duration) {
	var notes <-chan time.Time
	if w.mayReplaceSelf() {
		notes = time.Tick(noteEvery)
	}

	for over := time.After(pause); ; {
		select {
		case <-notes:
			w.noteStored()
		case <-w.NodeLost:
			w.registerAgain(ctx)
			return
		case <-over:
			return
		case <-ctx.Done():
			return
		}
	}
}

// act repairs, reports and asks for a replacement, after a round of checks.
func (w *Watcher) act(ctx context.Context, all []*checkState) {
	w.apiDown = slices.ContainsFunc(all, func(c *checkState) bool { return c.Name == apiServer && c.err != nil })
	w.remember(all)
	if resets := w.history.resets(time.Now()); resets != nil {
		all = append(slices.Clone(all), resets)
	}

	w.logs = w.noteLogs(ctx, all)
	alone := w.cureOnlyMaster(ctx, all)
	_ = w.saveHistory(ctx) // saveHistory logs the error
	w.repair(ctx, all)
	w.report(all)

	if alone && w.apiDown { // requests to an API server that hangs would delay the cure by minutes
		return
	}
	request := w.replaceRequest(all)
	if alone {
		request = nil
	}
	w.requestReplacement(ctx, request)
	w.condition(ctx, all)
}

// runChecks runs all due checks concurrently.
func (w *Watcher) runChecks(ctx context.Context, all []*checkState) {
	var running sync.WaitGroup
	for _, c := range all {
		if !c.lastRun.IsZero() && c.err == nil && time.Since(c.lastRun) < c.Every {
			continue
		}
		running.Go(func() { c.update(c.run(ctx), time.Now()) })
	}
	running.Wait()
}

// update records a result. An unknown result ends a failure, because the agent acts only on failures that are proven to persist.
func (c *checkState) update(err error, now time.Time) {
	state := func(err error) string { return result("", err, now).State }
	if c.lastRun.IsZero() || state(err) != state(c.err) {
		c.since = now
	}
	c.lastRun, c.err = now, err
	c.hasPassed = c.hasPassed || errors.Is(err, errNoNode) // the kubelet works, and may have lost its Node before the agent started
	if err == nil {
		c.hasPassed, c.restarts = true, sleep.Pacer{}
	}
}

func (c *checkState) fails() bool { return c.err != nil && !errors.Is(c.err, ErrUnknown) }

// failing returns how long a check has been in its state, and whether it has failed long enough to count.
func (c *checkState) failing(now time.Time) (elapsed time.Duration, counts bool) {
	elapsed = now.Sub(c.since)
	return elapsed, c.fails() && elapsed >= c.Limit
}

// repair restarts units that are active but unresponsive. It leaves an inactive unit to systemd and the next resync. The inactive unit
// still uses up a restart, because a crash-looping kubelet also needs a new machine. A unit that has never worked is left to the boot.
func (w *Watcher) repair(ctx context.Context, all []*checkState) {
	for _, c := range all {
		if _, counts := c.failing(time.Now()); !counts || !w.restartable(c) || !c.restarts.Due(time.Now()) {
			continue
		}
		state, err := w.Units.State(ctx, c.Unit)
		if c.down = err != nil || state.Active != "active"; !c.down && errors.Is(w.restart(ctx, c), apply.ErrQueued) {
			c.restarts.Next = time.Now().Add(firstPause) // another master is down, perhaps for a long time, so this attempt does not count
			continue
		}
		c.restarts.Pause(time.Now(), firstPause, lastPause)
	}
}

func (w *Watcher) restart(ctx context.Context, c *checkState) error {
	ctx, cancel := context.WithTimeout(ctx, restartLimit)
	defer cancel()
	w.Logger.Warn("health: restarting an unresponsive unit", "unit", c.Unit, "error", c.err)
	err := w.Restart(ctx, c.Unit)
	if err != nil {
		w.Logger.Warn("health: restart", "unit", c.Unit, "error", err)
	}
	return err
}

func (w *Watcher) restartable(c *checkState) bool {
	restartMayHelp := c.Unit != "" && c.hasPassed && c.restarts.Count < maxRestarts
	return restartMayHelp && w.Health.Does(config.HealthRepair)
}

// report records the check results in the status.
func (w *Watcher) report(all []*checkState) {
	now := time.Now()
	var shown []status.Check
	var failed []string
	for _, c := range all {
		r := result(c.Name, c.err, c.since).Sanitized()
		shown = append(shown, r)
		if _, counts := c.failing(now); counts {
			failed = append(failed, fmt.Sprintf("%s, since %s: %s; %s", c.Name, clock(c.since), r.Message, w.nextAction(c)))
		}
	}
	w.Recorder.SetHealth(shown)
	w.Recorder.SetWarnings(reasons.HealthCheckFailed, "", failed...)
}

func clock(t time.Time) string { return t.UTC().Format("15:04 UTC") }

// nextAction describes what the agent will do about a failing check.
func (w *Watcher) nextAction(c *checkState) string {
	switch {
	case w.restartable(c) && c.restarts.Count == 0:
		return "the agent restarts " + c.Unit
	case w.restartable(c) && c.down:
		return c.Unit + " is not running, and systemd will restart it"
	case w.restartable(c):
		return fmt.Sprintf("the agent restarted %s %d of %d times, and tries again at %s", c.Unit, c.restarts.Count, maxRestarts, clock(c.restarts.Next))
	case c.Name == resetsCheck:
		return "`journalctl --boot -1` may show why it hung; if no other node has this fault, terminate the instance"
	case !c.Replace:
		return "a new machine would not fix it, so this needs an operator"
	case w.curing != "":
		return w.curing
	case !w.Health.Does(config.HealthReplace):
		return "terminate the instance if this persists: health.mode does not let the agent ask for another one"
	case !c.hasPassed:
		return "the agent does not ask for another machine, because this has not worked here with this publication"
	}
	return "this node asks for another machine at " + clock(c.since.Add(w.Health.ReplaceAfter))
}
