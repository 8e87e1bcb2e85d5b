package delta

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/internal/sleep"
)

// errFull ends a watch when the buffer is full. Leaving the watch open and unread would be worse: either the client would buffer events
// without bound (clientv3, watcherStream.buf), or etcd would buffer up to 128 responses of a thousand revisions each.
var errFull = errors.New("no room for more events")

// watch fills the buffer until ctx ends or revisions are lost.
func (r *run) watch(ctx context.Context) error {
	for {
		err := r.watchOnce(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, ErrGap):
			return err
		case errors.Is(err, errFull):
			r.Log.Warn("deltas: uploads cannot keep up with etcd's write rate", "revision", r.buffer.end(), "bytes", r.buffer.held())
			err = r.buffer.waitForSpace(ctx)
		default:
			// The next watch resumes where this one ended. If etcd never comes back, that shows in the age of the deltas.
			r.Log.Warn("deltas: the watch ended, restarting it", "revision", r.buffer.end(), "error", err)
			err = sleep.For(ctx, time.Second)
		}
		if err != nil {
			return err
		}
	}
}

// watchOnce runs one watch until it ends. A lost connection does not end it: the client resumes after the last delivered event and drops
// the fragments of an incomplete response. The watch does not require a leader: without one it is silent, and Run never takes silence to
// mean that it has caught up.
func (r *run) watchOnce(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watcher := clientv3.NewWatcher(r.Client) // its own stream: closing it frees what both sides hold
	defer func() { _ = watcher.Close() }()   // best effort
	// Fragmenting keeps responses within gRPC's size limits; the client reassembles them before delivery.
	answers := watcher.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(r.buffer.end()+1), clientv3.WithFragment())
	for answer := range answers {
		if err := r.take(answer); err != nil {
			return err
		}
		if r.buffer.held() >= r.Options.MaxBytes {
			return errFull
		}
	}
	return errors.New("watch channel closed")
}

func (r *run) take(answer clientv3.WatchResponse) error {
	if err := answer.Err(); errors.Is(err, rpctypes.ErrCompacted) {
		return fmt.Errorf("revision %d was compacted before it was seen (compacted: %d): %w",
			r.buffer.end()+1, answer.CompactRevision, ErrGap)
	} else if err != nil {
		return err
	}
	if err := r.checkClusterID(answer.Header.ClusterId); err != nil {
		return err
	}
	return r.buffer.add(answer.Events)
}
