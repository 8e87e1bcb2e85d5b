package follower

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

// nextChange is how far the node has got with the newest publication, before its turn.
type nextChange struct {
	of      string
	change  *Change  // nil until it is prepared
	reached []string // see Change.Reach
	request *record.Request
	held    record.Hold
	why     string
	retry   sleep.Pacer
}

// prepareNewest prepares the newest publication, and decides whether to ask for a turn.
func (f *Follower) prepareNewest(ctx context.Context) error {
	f.look(ctx)
	newest, next := f.view.Newest, &f.next
	if next.of != newest.ID {
		f.unsettled = f.unsettled || next.of != "" // the previous publication's assets leave the cache
		*next = nextChange{of: newest.ID}
	}
	was := next.request
	next.request = nil

	runs := f.Memory.Accepted()
	unknown := newest.ID == "" || f.view.Stale
	switch {
	case unknown || newest.ID == runs.ID || newest.Before(runs):
		*next = nextChange{}
		return nil
	case f.Memory.Refuses(newest.ID):
		next.held, next.why = "", f.Memory.WhyRefused(newest.ID)
		if memory.WhyRejected(f.Memory.Rejected, newest.ID) != "" {
			next.held = record.HoldUnusable
		}
		return nil
	case f.view.Record.WhyRefused(newest.Short(), f.self.Role) != "":
		next.held, next.why = "", ""
		return nil
	case f.Memory.Pause.Publication == newest.ID && !f.Memory.Pause.Due(time.Now()):
		next.held, next.why = f.Memory.Pause.Held, f.Memory.Pause.Why
		return nil
	case !next.retry.Due(time.Now()):
		return nil
	}

	if next.change == nil {
		change, err := f.Machine.Prepare(ctx, newest.ID)
		if err != nil {
			f.cannotUse(err)
			return nil
		}
		next.change = &change
	}

	next.held, next.why = "", ""
	change := next.change
	manual := change.Rollout.Mode != config.RolloutAuto
	switch {
	case change.What == "" && (f.Memory.Phase() != memory.PhaseReturning || f.returned):
		return f.adopt(ctx, newest)
	case manual && newest.ID != f.boot.newest:
		next.held, next.why = record.HoldRestart, "rollout.mode is restart: restart the agent, or replace the node"
	case !manual && !change.Rollout.Open(time.Now()):
		next.held, next.why = record.HoldWindow, record.WindowText(change.Rollout.Window)
	case f.view.Record.Paused.IsZero():
		request := record.Request{What: change.What, Publication: newest.Short(), Drain: change.Drain, Ahead: change.Ahead}
		next.request = request.Renewed(was)
	}
	return nil
}

// cannotUse withdraws the request for a while.
func (f *Follower) cannotUse(err error) {
	next := &f.next
	next.retry.Record(err, firstRetry, lastRetry)
	next.change, next.request, next.held, next.why = nil, nil, record.HoldUnusable, reasons.Message(err)
}

// adopt takes a publication that changes nothing on this node. The way back and a pending proof stay as they are.
func (f *Follower) adopt(ctx context.Context, p assets.Publication) error {
	if err := f.Machine.Apply(ctx, p.ID, false); err != nil && !errors.Is(err, ErrRestart) {
		f.cannotUse(err)
		return nil
	}

	f.next = nextChange{}
	if f.Memory.Phase() == memory.PhasePassed {
		f.Memory.Trial.Publication, f.unsettled = p, true
		f.save(ctx)
		return nil
	}
	f.keep(ctx, p)
	return nil
}
