package follower

import (
	"sync/atomic"

	"rekindle/agent/rollout/record"
)

// Restart is a worker's request to restart units for another cause than a publication, such as a renewed CA or changed user-data.
type Restart struct {
	request *record.Request
	answer  atomic.Pointer[record.Answer]
	begun   atomic.Bool // a resync has been asked to use the turn
	failed  atomic.Bool
}

// Answer returns the masters' last answer to the request.
func (r *Restart) Answer() record.Answer { return *r.answer.Load() }

// Postpone records that the resync found no turn, so that the next turn causes another resync.
func (r *Restart) Postpone() { r.begun.Store(false) }

// Fail records that the node has not recovered. The node keeps its turn, and may use it for a publication.
func (r *Restart) Fail() { r.failed.Store(true) }

// AskToRestart adds a request to the node's reports, unless they carry the same request already.
func (f *Follower) AskToRestart(wanted record.Request) (waiting *Restart, isNew bool) {
	waiting = f.restart.Load()
	if waiting != nil && wanted.Renewed(waiting.request) == waiting.request {
		return waiting, false
	}

	waiting = &Restart{request: wanted.Renewed(nil)}
	waiting.answer.Store(&record.Answer{Waits: unanswered})
	f.restart.Store(waiting)
	return waiting, true
}

// PendingRestart returns the restart that the node has asked for, or nil.
func (f *Follower) PendingRestart() *Restart { return f.restart.Load() }

// BeginRestart marks a restart that has got its turn as begun, and reports whether there was one. The caller then starts a resync.
func (f *Follower) BeginRestart() bool {
	waiting := f.restart.Load()
	return waiting != nil && waiting.Answer().Granted && !waiting.begun.Swap(true)
}

// EndRestart withdraws a restart's request, which ends its turn. A later request stays.
func (f *Follower) EndRestart(done *Restart) { f.restart.CompareAndSwap(done, nil) }

// RestartsFreely reports whether the node is in a turn that covers any restart.
func (f *Follower) RestartsFreely() bool { return f.restartsFreely.Load() }

// MustRestart reports whether a restart cannot be left for later: the node goes back, or a new agent goes on with its turn.
func (f *Follower) MustRestart() bool { return f.goesBack.Load() || f.InTurn() && !f.up.Load() }
