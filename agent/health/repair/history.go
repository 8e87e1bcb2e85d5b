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

	// resetsCheck fails after maxResets boots within resetWindow that followed no shutdown. The check replaces no machine: each reset has
	// cured the machine, and one cause can reset many machines.
	resetsCheck = "resets"
	maxResets   = 3
	resetWindow = 3 * time.Hour
)

// history is what the checks have to know after a restart of the agent, or a reboot. If the history is lost, fewer machines are replaced.
type history struct {
	Instance string `json:"instance"` // an image may have been made from another instance's disk
	// Passed names the checks that have passed on this machine under Publication.
	Publication string   `json:"publication"`
	Passed      []string `json:"passed,omitempty"`

	Watching bool        `json:"watching,omitempty"` // stays set if the machine is reset
	Resets   []time.Time `json:"resets,omitempty"`

	// The remaining fields are the only master's.
	Rebooted time.Time `json:"rebooted,omitzero"` // when the master last rebooted itself
	Failing  time.Time `json:"failing,omitzero"`  // the start of the failure that this reboot has not ended

	Covers map[string]cover `json:"covers,omitempty"` // by etcd cluster
}

// loadHistory reads the history. It must run before the Subject is saved, because a missing Subject shows that the machine has booted.
func (w *Watcher) loadHistory() {
	data, err := w.Host.Read(historyPath)
	if err != nil || json.Unmarshal(data, &w.history) != nil || w.history.Instance != w.Instance {
		w.history = history{Instance: w.Instance}
	}

	_, err = w.Host.Read(SubjectPath)
	hasBooted := errors.Is(err, fs.ErrNotExist)
	if hasBooted && w.history.Watching {
		w.history.Resets = append(w.history.Resets, time.Now().UTC())
	}
	w.history.Resets = w.history.Resets[max(0, len(w.history.Resets)-maxResets):]
	w.history.Watching, w.saved = true, string(data)
	if w.history.Covers == nil {
		w.history.Covers = map[string]cover{}
	}

	for name, c := range w.history.Covers {
		followsOwnReboot := hasBooted && c.Failing.Before(w.history.Rebooted.Add(settleFor))
		if !followsOwnReboot { // only the agent starts etcd after a boot; at other times, etcd may have recovered unseen
			w.history.Covers[name] = c.unwatched()
		}
	}
}

// remember records which checks pass. A check also counts as having passed if it passed under an earlier agent.
func (w *Watcher) remember(all []*checkState) {
	h, now := &w.history, w.Recorder.Snapshot()
	if now.Assets.Manifest != h.Publication {
		h.Publication, h.Passed, h.Failing = now.Assets.Manifest, nil, time.Time{}
	}

	// A node that has become ready between two rounds has worked, although both rounds may have found it failing.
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

	if !w.writer.isIdle(ctx) {
		return errors.New("an earlier write of the history has not ended")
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
		prober:    prober{Check: Check{Name: resetsCheck}},
		err:       fmt.Errorf("the machine was reset %d times within %.0f hours", maxResets, resetWindow.Hours()),
		since:     h.Resets[0],
		hasPassed: true,
	}
}
