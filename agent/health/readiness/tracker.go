// Package readiness decides whether the node is booting, ready, degraded or failed. It announces each change in the status, on the
// console, in the journal and to systemd. It also lists the node's components that do not work.
package readiness

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"rekindle/agent/health/probe"
	"rekindle/agent/host"
	"rekindle/agent/kubelet"
	"rekindle/agent/node"
	"rekindle/agent/status"
	"rekindle/agent/status/display"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/log"
	"rekindle/internal/sleep"
)

// startedLimit is how long systemd waits for the Node once the plan's units are running. A unit ordered after the agent may install the
// pod network, so a Node that is not ready must not block it.
const startedLimit = 30 * time.Second

// Tracker holds the node's readiness and what was last announced. It is safe for concurrent use.
type Tracker struct {
	*node.Base
	Console io.Writer // receives one line at the end of a boot; may be nil

	started sync.Once

	staticPods *kubelet.StaticPods
	newPods    probe.NewPods
	haltedAt   func(cluster string) time.Time
	cleared    cleared // only the running Watcher uses it
	watched    sync.Once

	mu           sync.Mutex
	now          conditions
	lastReported string
	lastConsole  string // the subject of the last console line
	booted       Boot
	boot         *progress.Timeline
}

// NewTracker returns the tracker of a node that has not booted yet. haltedAt says when the agent last stopped its member of an etcd
// cluster. console may be nil.
func NewTracker(b *node.Base, newPods probe.NewPods, haltedAt func(cluster string) time.Time, console io.Writer) *Tracker {
	return &Tracker{Base: b, Console: console, staticPods: &kubelet.StaticPods{Base: b}, newPods: newPods, haltedAt: haltedAt, cleared: cleared{}}
}

// Booting announces a boot attempt. stage explains a retry, and is empty for the first attempt.
func (t *Tracker) Booting(stage string) {
	t.Recorder.Booting(stage)
	t.notify("STATUS=booting")
}

// Failed announces a failed boot attempt.
func (t *Tracker) Failed(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.Recorder.Fail(err)
	now := t.Recorder.Snapshot()
	t.printConsole(display.ConsoleFailed(now, time.Since(now.Boot.Started)), string(now.Reason)+now.Message)
	t.Logger.Error(now.Message, log.MessageID(log.MessageFailed), "reason", now.Reason, "hint", now.Hint)
	t.notify("STATUS=failed: " + string(now.Reason))
}

// Boot is what the announcements say about a boot.
type Boot struct {
	Cluster, Role, Instance string
	Changes                 int
}

// Booted records that the plan's units are running. A non-nil err describes the part of the plan that was postponed.
func (t *Tracker) Booted(b Boot, timeline *progress.Timeline, err error) {
	t.update(func(c *conditions) {
		t.booted, t.boot = b, timeline
		c.applied, c.plan = time.Now(), err
	})
	if t.Once {
		return
	}
	t.Spawn(func(ctx context.Context) {
		if sleep.For(ctx, startedLimit) == nil {
			t.Started(b)
		}
	})
}

// Resynced records the outcome of a resync. An error degrades the node.
func (t *Tracker) Resynced(err error) { t.update(func(c *conditions) { c.plan = err }) }

// Soaked records a failure during a new node's soak, which degrades the node. nil clears the failure.
func (t *Tracker) Soaked(err error) { t.update(func(c *conditions) { c.soak = err }) }

// Started notifies systemd, once, that the agent has started.
func (t *Tracker) Started(b Boot) {
	t.started.Do(func() {
		if err := t.Recorder.Sync(); err != nil { // units ordered after the agent may read the status immediately
			t.Logger.Warn("status", "error", err)
		}
		t.notify(host.Ready + "\nSTATUS=" + b.Role + " of " + b.Cluster)
	})
}

// Stopping notifies systemd that the agent is shutting down.
func (t *Tracker) Stopping() { t.notify("STOPPING=1") }

// update applies change and announces the resulting state if it is new.
func (t *Tracker) update(change func(*conditions)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.now)
	if !t.now.applied.IsZero() && t.now.kubernetes == nil && !t.now.ready {
		t.now.ready = true
		t.announceReady()
	}
	state, err := t.now.evaluate(time.Now())
	text := string(state)
	if err != nil {
		text += err.Error()
	}
	if state == "" || text == t.lastReported {
		return
	}
	t.lastReported = text
	switch state {
	case status.StateReady:
		t.Recorder.Ready()
	case status.StateBooting:
		t.Recorder.Booting("waiting for Kubernetes: " + reasons.Message(err))
	default:
		t.Recorder.Degrade(err)
		t.Logger.Warn("degraded", "error", err)
		if now := t.Recorder.Snapshot(); !t.now.ready {
			t.printConsole(display.ConsoleNotReady(now, time.Since(now.Boot.Started)), string(now.Reason))
		}
	}
}

// announceReady is called once, when the node first becomes ready. The caller holds mu.
func (t *Tracker) announceReady() {
	t.Recorder.Ready()
	now := t.Recorder.Snapshot()
	t.printConsole(display.ConsoleReady(now, t.boot), "ready")
	t.Logger.Info("ready", log.MessageID(log.MessageReady), "role", t.booted.Role, "instance", t.booted.Instance,
		"seconds", now.Boot.Seconds, "changes", t.booted.Changes)
	t.Started(t.booted)
}

// printConsole writes a line unless the previous one had the same subject, so repeated failures do not flood the console. The caller
// holds mu.
func (t *Tracker) printConsole(line, subject string) {
	if t.Console == nil || subject == t.lastConsole {
		return
	}
	t.lastConsole = subject
	if _, err := fmt.Fprintln(t.Console, line); err != nil {
		t.Logger.Debug("console", "error", err)
	}
}

// notify sends the agent's state to systemd. Without systemd it does nothing.
func (t *Tracker) notify(state string) {
	if err := host.Notify(state); err != nil {
		t.Logger.Debug("notify", "error", err)
	}
}

// StaticPods returns the tracker's view of the static pods, which records when each manifest last changed.
func (t *Tracker) StaticPods() *kubelet.StaticPods { return t.staticPods }
