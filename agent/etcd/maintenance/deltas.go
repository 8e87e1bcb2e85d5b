package maintenance

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/status"
	"rekindle/internal/sleep"
)

// deltas runs the delta streams: one for the current backup, and one for the next backup as soon as its revision is known. The older
// stream runs until the newer one has caught up, so the stored revision never goes backwards. Its methods are called by one goroutine.
type deltas struct {
	*leaderTerm
	client  *clientv3.Client
	streams []*stream              // two at most, the older first
	current atomic.Pointer[stream] // the current backup's stream; nil: there is none
	wake    chan struct{}          // holds one token when a stream broke
}

// stream stores the deltas of one backup.
type stream struct {
	base     backup.Entry
	manifest backup.Manifest
	stop     func()
	reaches  atomic.Int64
	broken   atomic.Bool // a full backup has to be taken
	dead     atomic.Bool // the stream has ended permanently
	target   int64       // the revision that the newer stream has to reach; 0: not set yet
	proved   time.Time
}

// begin starts a stream for a backup, unless it already has one.
func (d *deltas) begin(ctx context.Context, base backup.Entry, manifest backup.Manifest) {
	if d.Config.NoDeltas || d.find(base.ID) != nil {
		return
	}
	for len(d.streams) >= 2 {
		d.drop(d.spare())
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	s := &stream{base: base, manifest: manifest, stop: func() { cancel(); <-ended }}
	s.reaches.Store(base.Reaches())
	d.streams = append(d.streams, s)
	go func() {
		defer close(ended)
		d.run(ctx, s)
	}()
}

// spare returns the best stream to drop: a dead one, or else the oldest that is not current.
func (d *deltas) spare() *stream {
	i := slices.IndexFunc(d.streams, func(s *stream) bool { return s.dead.Load() })
	if i < 0 {
		i = slices.IndexFunc(d.streams, func(s *stream) bool { return s != d.current.Load() })
	}
	return d.streams[max(0, i)]
}

func (d *deltas) find(id string) *stream {
	for _, s := range d.streams {
		if s.base.ID == id {
			return s
		}
	}
	return nil
}

func (d *deltas) drop(s *stream) {
	s.stop()
	d.streams = slices.DeleteFunc(d.streams, func(other *stream) bool { return other == s })
}

// settle makes a backup the current one and stops the previous stream once the new one has caught up. It returns false until then.
func (d *deltas) settle(id string) bool {
	newer := d.find(id)
	if newer == nil {
		return true
	}
	d.current.Store(newer)
	if newer.dead.Load() {
		return true // keep the older stream, which is better than none
	}
	for _, older := range slices.Clone(d.streams) {
		if older == newer {
			continue
		}
		if older.target == 0 {
			older.target = older.reaches.Load()
		}
		if older.dead.Load() || newer.reaches.Load() >= older.target {
			d.drop(older)
		}
	}
	return len(d.streams) < 2
}

// abandon stops the stream of a failed backup. Retention removes the deltas that it stored.
func (d *deltas) abandon(id string) {
	if s := d.find(id); s != nil && s != d.current.Load() {
		d.drop(s)
	}
}

func (d *deltas) end() {
	for len(d.streams) > 0 {
		d.drop(d.streams[0])
	}
}

// broken reports whether a full backup is needed because the current stream has a gap or fell behind.
func (d *deltas) broken() bool {
	s := d.current.Load()
	return s != nil && s.broken.Load()
}

// run stores deltas until ctx ends or there is a gap.
func (d *deltas) run(ctx context.Context, s *stream) {
	for n := 0; ; n++ {
		began := time.Now()
		err := d.stream(s).Run(ctx, s.base, s.manifest)
		if ctx.Err() != nil {
			return
		}
		d.ended(s, err)
		if s.dead.Load() {
			return
		}
		if time.Since(began) > maxRetryDelay {
			n = 0
		}
		if sleep.About(ctx, sleep.Backoff(n, d.tuning.retry, maxResumeDelay)) != nil || !d.renew(ctx, s) {
			return
		}
	}
}

func (d *deltas) stream(s *stream) *delta.Stream {
	var first time.Time
	return &delta.Stream{
		Client: d.client, Blobs: d.Store, Fence: d.fence, Log: d.Logger,
		Options: delta.Options{Interval: d.Config.Deltas, MaxBytes: d.tuning.held},
		Observe: func(p delta.Progress) {
			if first.IsZero() {
				first = p.Proved // the start time; only a later value proves anything
			}
			if p.Proved.After(first) {
				s.proved = p.Proved
			}
			s.reaches.Store(p.Last)
			d.recordDelta(s, p.Bytes, p.Err)
		},
	}
}

func (d *deltas) recordDelta(s *stream, held int, err error) {
	if d.current.Load() != s {
		return
	}
	d.updateStatus(func(e *status.Etcd) {
		e.Delta = &status.EtcdDelta{
			Interval: d.Config.Deltas.Seconds(), Reaches: s.reaches.Load(), Proved: s.proved, Held: held, Failed: message(err),
		}
	})
}

// ended records why a stream failed, and triggers a full backup if one is needed.
func (d *deltas) ended(s *stream, err error) {
	d.Logger.Warn("deltas ended", "etcd", d.Member.Name, "backup", s.base.ID, "error", err)
	d.recordDelta(s, 0, err)
	gap := errors.Is(err, delta.ErrGap)
	s.dead.Store(gap)
	if gap || errors.Is(err, delta.ErrBehind) {
		s.broken.Store(true)
		select {
		case d.wake <- struct{}{}:
		default: // a wake-up is already pending
		}
	}
}

// renew reloads the list of a backup's stored deltas. It returns false if ctx ended.
func (d *deltas) renew(ctx context.Context, s *stream) bool {
	var entries []backup.Entry
	err := sleep.Retry{First: d.tuning.retry, Last: maxResumeDelay}.Do(ctx, func(ctx context.Context) (err error) {
		entries, err = backup.List(ctx, d.Store, d.Member.Name)
		return err
	})
	if err != nil {
		return false
	}

	for _, e := range entries {
		if e.ID == s.base.ID {
			s.base.Deltas = e.Deltas
		}
	}
	s.reaches.Store(s.base.Reaches())
	return true
}

func message(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
