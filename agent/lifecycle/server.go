package lifecycle

import (
	"context"
	"time"

	"rekindle/agent/aside"
)

const (
	// asideReserve is the part of a notice period in which a server steps aside and stores its last writes. The drain has the rest.
	asideReserve = time.Minute
	// saveLimit is how long the last writes of etcd may take to reach the store, while other members have them too.
	saveLimit = 15 * time.Second
	// leaveLimit is how long a master may wait for its turn to leave etcd. A removal takes seconds, and a join before it up to minutes.
	leaveLimit = 5 * time.Minute
	// closeLimit is how long the last voter keeps its instance for writes that the store does not have. Less loses them in an outage of
	// S3. More holds up the deletion of a cluster whose bucket is gone.
	closeLimit = time.Hour
)

// Server controls this node's API server and etcd members: see docs/decisions/016.
type Server struct {
	Announce  func(context.Context) error // keeps other members from restarting
	StepAside func(context.Context, aside.Work) (back func())
	Save      func(context.Context) error // saves all writes so far to the store
	// Leave removes the members from their clusters. terminated is false if the instance goes into a warm pool.
	Leave func(ctx context.Context, terminated bool) error
	Close func(context.Context) error // on the last voter, waits until the store has all writes
}

// retire takes a server out of service, if its end is certain and near. Otherwise it serves until the machine shuts down. held says that
// the instance waits for the termination hook.
func (w *Watcher) retire(ctx context.Context, notice *Notice, held bool) {
	w.runStep(ctx, notice.budget(saveLimit, 0), w.Save, "the last writes of etcd may not be in the store")
	switch {
	case held:
		w.runStep(ctx, leaveLimit, w.Announce, "another member of etcd may restart while this one leaves")
	case notice.Shutdown:
	case notice.Early || notice.Group:
		return
	default: // a spot interruption
		select {
		case <-time.After(time.Until(notice.At) - asideReserve):
		case <-ctx.Done():
		}
	}
	if ctx.Err() != nil {
		return
	}

	back := w.StepAside(ctx, aside.Work{Why: notice.Why, StopsEtcd: true, Final: true})
	w.comeBack() // from the notice that this one has replaced
	w.back = back

	if held { // so the removal is not cut short
		leave := func(ctx context.Context) error { return w.Leave(ctx, !notice.Pool) }
		w.runStep(ctx, leaveLimit, leave, "this master stays a member of etcd until its instance is terminated")
	}
	w.runStep(ctx, notice.budget(closeLimit, 0), w.Close, "the cluster's last writes are not in the store")
}

// comeBack ends what retire has stepped aside for.
func (w *Watcher) comeBack() {
	if w.back != nil {
		w.back()
		w.back = nil
	}
}
