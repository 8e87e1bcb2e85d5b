package rollout

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

// wish is the node's position on the newest publication.
type wish struct {
	of      string
	change  *Change  // nil until it is prepared
	reached []string // see Change.Reach
	request *Request
	held    Hold
	why     string
	retry   sleep.Pacer
}

// consider prepares the newest publication, and decides whether to ask for a turn.
func (f *Follower) consider(ctx context.Context) error {
	f.look(ctx)
	newest, w := f.view.Newest, &f.wish
	if w.of != newest.ID {
		f.unsettled = f.unsettled || w.of != "" // its assets leave the cache
		*w = wish{of: newest.ID}
	}
	was := w.request
	w.request = nil

	runs := f.Memory.accepted()
	unknown := newest.ID == "" || f.view.Stale
	switch {
	case unknown || newest.ID == runs.ID || newest.Before(runs):
		*w = wish{}
		return nil
	case f.Memory.refuses(newest.ID):
		w.held, w.why = "", f.Memory.refusal(newest.ID)
		if rejection(f.Memory.Rejected, newest.ID) != "" {
			w.held = HoldUnusable
		}
		return nil
	case f.view.Record.refusal(newest.Short(), f.self.Role) != "":
		w.held, w.why = "", ""
		return nil
	case f.Memory.Pause.Publication == newest.ID && !f.Memory.Pause.Due(time.Now()):
		w.held, w.why = f.Memory.Pause.Held, f.Memory.Pause.Why
		return nil
	case !w.retry.Due(time.Now()):
		return nil
	}

	if w.change == nil {
		change, err := f.Machine.Prepare(ctx, newest.ID)
		if err != nil {
			f.cannotUse(err)
			return nil
		}
		w.change = &change
	}

	w.held, w.why = "", ""
	switch manual := w.change.Rollout.Mode != config.RolloutAuto; {
	case w.change.What == "" && (f.Memory.phase() != PhaseReturning || f.returned):
		return f.adopt(ctx, newest)
	case manual && newest.ID != f.boot.newest:
		w.held, w.why = HoldRestart, "rollout.mode is restart: restart the agent, or replace the node"
	case !manual && !w.change.Rollout.Open(time.Now()):
		w.held, w.why = HoldWindow, windowText(w.change.Rollout.Window)
	case f.view.Record.Paused.IsZero():
		w.request = Request{What: w.change.What, Publication: newest.Short(), Drain: w.change.Drain, Ahead: w.change.Ahead}.renewed(was)
	}
	return nil
}

// cannotUse withdraws the request for a while.
func (f *Follower) cannotUse(err error) {
	w := &f.wish
	w.retry.Record(err, firstRetry, lastRetry)
	w.change, w.request, w.held, w.why = nil, nil, HoldUnusable, reasons.Message(err)
}

// adopt takes a publication that changes nothing on this node. The way back and any doubt stay as they are.
func (f *Follower) adopt(ctx context.Context, p assets.Publication) error {
	if err := f.Machine.Apply(ctx, p.ID, false); err != nil && !errors.Is(err, ErrRestart) {
		f.cannotUse(err)
		return nil
	}

	f.wish = wish{}
	if f.Memory.phase() == PhasePassed {
		f.Memory.Trial.Publication, f.unsettled = p, true
		f.save(ctx)
		return nil
	}
	f.keep(ctx, p)
	return nil
}
