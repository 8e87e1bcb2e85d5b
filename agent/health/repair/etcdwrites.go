package repair

import (
	"context"
	"errors"
	"slices"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/health/proof"
	"rekindle/agent/plan"
)

const (
	// noteEvery is how often the watcher notes the stored deltas between two rounds of checks. The status drops the deltas when etcd fails.
	noteEvery = 2 * time.Second
	// failsFor is how long the watcher assumes that a failing member accepts no writes. It has to outlast the agent's own reboot.
	failsFor = 10 * time.Minute
)

// cover says which writes of an etcd member may be lost with the only master's disk.
type cover struct {
	// Stored is the proof.Covers of the last delta.
	Stored time.Time `json:"stored,omitzero"`
	// Failing is when the member was last seen failing with all of its writes covered. Such a member still writes elections and
	// expired leases to its log.
	Failing time.Time `json:"failing,omitzero"`
}

func (c cover) until() time.Time {
	if c.Failing.IsZero() {
		return c.Stored
	}
	return later(c.Stored, c.Failing.Add(failsFor))
}

// unwatched returns the part of a cover that stays valid after a time in which no agent has watched the member.
func (c cover) unwatched() cover {
	if c.Failing.IsZero() {
		return c
	}
	return cover{Stored: later(c.Stored, c.Failing.Add(proof.Unstored))}
}

// mayReplaceSelf reports whether this node may ever ask for its own replacement as the only master. Only such a node keeps covers, because
// they cost a disk sync in each round.
func (w *Watcher) mayReplaceSelf() bool {
	return w.OnlyMaster != nil && w.Health.Does(config.HealthReplace)
}

// noteStored takes the members' newest deltas from the status.
func (w *Watcher) noteStored() {
	if !w.mayReplaceSelf() {
		return
	}
	for _, e := range w.Recorder.Snapshot().Etcd {
		if covers := proof.Covers(e); !covers.IsZero() {
			w.history.Covers[e.Cluster] = cover{Stored: covers, Failing: w.history.Covers[e.Cluster].Failing}
		}
	}
}

// noteLogs updates the covers after a round of checks, and returns what is known about each member's log.
func (w *Watcher) noteLogs(ctx context.Context, all []*checkState) (logs []proof.Log) {
	if !w.mayReplaceSelf() {
		return nil
	}
	w.noteStored()

	for _, member := range w.Want.Etcd {
		c := w.history.Covers[member.Name]
		fails := slices.ContainsFunc(all, func(check *checkState) bool { return errors.Is(check.err, failedMember(member.Name)) })
		if !fails {
			c.Failing = time.Time{}
		}

		log := proof.Log{Written: time.Now(), Covers: c.until()}
		if fails && proof.MayGo(nil, log) != nil { // read the disk only if needed, because a failed disk may not answer
			log.Written = w.lastWrite(ctx, member)
		}
		if fails && proof.MayGo(nil, log) == nil {
			c.Failing = time.Now().UTC()
		}
		w.history.Covers[member.Name], logs = c, append(logs, log)
	}
	return logs
}

// lastWrite returns when a member last wrote to its log, or the present time if the disk does not answer.
func (w *Watcher) lastWrite(ctx context.Context, member plan.Etcd) time.Time {
	if !w.reader.isIdle(ctx) {
		return time.Now()
	}

	var written time.Time
	w.reader.Probe = func(context.Context) (err error) {
		written, err = proof.LastWrite(w.Host, member.DataDir)
		return err
	}
	if err := w.reader.run(ctx); err != nil {
		w.Logger.Info("health: cannot read the time of etcd's log", "etcd", member.Name, "error", err)
		return time.Now()
	}
	return written
}
