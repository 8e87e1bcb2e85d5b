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
	// noteEvery is how often the stored deltas are noted between two rounds of checks. The status forgets them when etcd fails.
	noteEvery = 2 * time.Second
	// failsFor is how long a member that was seen failing counts as taking no writes. It has to outlast the agent's own reboot.
	failsFor = 10 * time.Minute
)

// cover says which writes of an etcd member may go with the only master's disk.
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

// unwatched returns what is left of a cover after a time in which no agent has watched the member.
func (c cover) unwatched() cover {
	if c.Failing.IsZero() {
		return c
	}
	return cover{Stored: later(c.Stored, c.Failing.Add(proof.Unstored))}
}

// mayCondemn reports whether this node may come to condemn itself. Only then does it keep covers, which cost a disk sync a round.
func (w *Watcher) mayCondemn() bool { return w.Alone != nil && w.Health.Does(config.HealthReplace) }

// noteStored takes the members' newest deltas from the status.
func (w *Watcher) noteStored() {
	if !w.mayCondemn() {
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
	if !w.mayCondemn() {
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
		if fails && proof.MayGo(nil, log) != nil { // only now, because a failed disk may not answer
			log.Written = w.lastWrite(ctx, member)
		}
		if fails && proof.MayGo(nil, log) == nil {
			c.Failing = time.Now().UTC()
		}
		w.history.Covers[member.Name], logs = c, append(logs, log)
	}
	return logs
}

// lastWrite returns when a member last wrote to its log, or the present time if the disk does not tell.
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
