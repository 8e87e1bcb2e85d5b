package repair

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"rekindle/agent/node"
)

const (
	historyPath = node.StateDir + "/health-history.json"
	// pulsePath has the last time at which the agent saw etcd work. It is left behind only by an agent that is killed.
	pulsePath = "/run/rekindle/health-pulse"

	// resetsCheck fails after maxResets boots within resetWindow that followed no shutdown. Such a machine hangs again and again, and
	// never for long enough to count as silent.
	resetsCheck = "resets"
	maxResets   = 3
	resetWindow = 3 * time.Hour

	// restartWithin is how long etcd may run without an agent before its writes count as unsaved. More can lose the writes of that time.
	// With less, an etcd that fails during a restart of the agent waits for an operator.
	restartWithin = time.Minute
)

// history is what the checks have to know after a restart of the agent, or a reboot. Without it, less is replaced.
type history struct {
	Instance string `json:"instance"` // an image may have been made from another one's disk
	// Passed names the checks that have passed on this machine under Publication.
	Publication string   `json:"publication"`
	Passed      []string `json:"passed,omitempty"`

	Watching bool        `json:"watching,omitempty"` // it stays set if the machine is reset
	Resets   []time.Time `json:"resets,omitempty"`

	// The remaining fields are the only master's.
	Rebooted time.Time `json:"rebooted,omitzero"` // when it has last rebooted itself
	Failing  time.Time `json:"failing,omitzero"`  // the start of the failure that this reboot has not ended
	Unsaved  bool      `json:"unsaved,omitempty"` // the store may have lacked writes when etcd last worked
	Left     time.Time `json:"left,omitzero"`     // when the last agent stopped, if etcd went on working
}

// loadHistory reads the history. It must run before the Subject is saved, whose absence shows a boot.
func (w *Watcher) loadHistory() {
	data, err := w.Host.Read(historyPath)
	if err != nil || json.Unmarshal(data, &w.history) != nil || w.history.Instance != w.Instance {
		w.history = history{Instance: w.Instance}
	}

	if _, err := w.Host.Read(SubjectPath); errors.Is(err, fs.ErrNotExist) && w.history.Watching {
		w.history.Resets = append(w.history.Resets, time.Now().UTC())
	}
	w.history.Resets = w.history.Resets[max(0, len(w.history.Resets)-maxResets):]
	w.history.Watching, w.saved = true, string(data)

	if pulse, err := w.Host.Read(pulsePath); err == nil {
		_ = w.history.Left.UnmarshalText(pulse) // it is written atomically
	}
	if !w.history.Left.IsZero() && time.Since(w.history.Left) > restartWithin {
		w.history.Unsaved = true
	}
	w.history.Left = time.Time{}
}

// savePulse writes pulsePath, or removes it.
func (w *Watcher) savePulse(ctx context.Context, etcdWorks bool) {
	var err error
	if etcdWorks {
		err = node.WriteDurably(ctx, w.Host, pulsePath, []byte(time.Now().UTC().Format(time.RFC3339)), 0o600)
	} else {
		err = w.Host.Remove(pulsePath)
	}
	if err != nil {
		w.Logger.Debug("health: pulse", "error", err)
	}
}

// remember notes which checks pass, and gives the others the passes of earlier agents.
func (w *Watcher) remember(all []*checkState) {
	h, now := &w.history, w.Recorder.Snapshot()
	if now.Assets.Manifest != h.Publication {
		h.Publication, h.Passed, h.Failing = now.Assets.Manifest, nil, time.Time{}
	}

	// A node that has become ready between two rounds has worked, although both may have found it failing.
	becameReady := !w.lastRound.IsZero() && now.Boot.Ready.After(w.lastRound)
	w.lastRound = time.Now()

	for _, c := range all {
		proved := becameReady && c.Replace && c.Name != diskCheck
		if proved {
			c.since = later(c.since, now.Boot.Ready)
		}
		works := proved || c.Replace && c.err == nil
		if works && !slices.Contains(h.Passed, c.Name) {
			h.Passed = append(h.Passed, c.Name)
		}
		c.hasPassed = c.hasPassed || slices.Contains(h.Passed, c.Name)
	}
}

// saveHistory writes the history if it has changed. It returns in time even if the disk hangs.
func (w *Watcher) saveHistory(ctx context.Context) error {
	data, err := json.Marshal(w.history)
	if err != nil || string(data) == w.saved {
		return err
	}

	if w.writer.pending != nil { // the result of an earlier write says nothing about this one
		if err := w.writer.run(ctx); w.writer.pending != nil {
			return err
		}
	}
	w.writer = prober{Check: Check{Probe: func(ctx context.Context) error { return node.WriteDurably(ctx, w.Host, historyPath, data, 0o600) }}}
	if err := w.writer.run(ctx); err != nil {
		w.Logger.Debug("health: history", "error", err)
		return err
	}
	w.saved = string(data)
	return nil
}

// resets returns a failed check if the machine has been reset too often, and otherwise nil.
func (h history) resets(now time.Time) *checkState {
	if len(h.Resets) < maxResets || now.Sub(h.Resets[0]) > resetWindow {
		return nil
	}
	return &checkState{
		prober:    prober{Check: Check{Name: resetsCheck, Replace: true}},
		err:       fmt.Errorf("the machine was reset %d times within %.0f hours", maxResets, resetWindow.Hours()),
		since:     h.Resets[0],
		hasPassed: true,
	}
}
