package delta

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/store"
	"rekindle/internal/stall"
)

// Options tunes a Stream. Production uses the zero value.
type Options struct {
	Interval time.Duration // between two deltas; 0: 2 s
	// MaxBytes limits the buffered events that are not stored yet; 0: 64 MiB. At half the limit a delta is flushed early; at the limit the
	// watch stops until there is space. The buffer can exceed the limit by one watch response, which is one transaction, or a thousand
	// while the watch is catching up.
	MaxBytes int
	// MaxLag is how long the stored deltas may lag behind a responsive etcd before Run returns ErrBehind; 0: 2 min.
	MaxLag time.Duration
	// Until, if set, makes Run begin without a pause, and return nil once the store has this revision.
	Until int64
}

// Progress is reported after each interval and after each failed upload.
type Progress struct {
	Base     int64         // revision of the full backup
	Last     int64         // last stored revision
	Age      time.Duration // time since Proved, as of this report
	Proved   time.Time     // all writes before this time are stored; use it to compute the age between reports
	Bytes    int           // held in memory and not stored
	Uploaded time.Time     // when the last delta was stored; zero if none has been
	Err      error         // error of the last upload or etcd query, if it failed
}

// Stream appends deltas to one full backup. Set the fields, then call Run. Calls to Run must not overlap.
type Stream struct {
	Client  *clientv3.Client // connected to the local member only: leases and events must come from the same member
	Blobs   store.Blobs
	Fence   func(ctx context.Context) error // optional; called before every upload; ErrFenced ends Run, other errors are retried
	Observe func(Progress)                  // optional; called by Run, never concurrently
	Log     *slog.Logger                    // nil: slog.Default()
	Options Options
}

// Run stores deltas for the backup base until ctx ends or it cannot continue. If base already has deltas, it resumes after base.Reaches().
// It may start as soon as the snapshot's revision is known, before the manifest is stored: the sooner, the less history etcd must resend.
//
// Every interval, Run gets etcd's current revision with a linearizable read. Once the watch has delivered that revision, nothing is
// missing, whether or not there were writes. The read needs a quorum, so a partitioned member never appears caught up. An interval
// without writes creates no object.
//
// Run returns ErrGap if revisions were compacted before it saw them or do not match the stored history, and ErrBehind if MaxLag is
// exceeded; the caller then takes a full backup. It returns ErrFenced if it may no longer write, and otherwise ctx's error.
func (s *Stream) Run(ctx context.Context, base backup.Entry, manifest backup.Manifest) error {
	r, err := s.begin(base, manifest)
	if err == nil {
		// The watch outlives ctx, to deliver the last writes for the final delta.
		group, watching := errgroup.WithContext(context.WithoutCancel(ctx))
		group.Go(func() error { return r.watch(watching) })
		group.Go(func() error { return r.flushLoop(ctx, watching) })
		err = group.Wait()
	}
	if err != nil && !errors.Is(err, errReached) {
		return fmt.Errorf("deltas of backup %s %s: %w", base.Cluster, base.ID, err)
	}
	return nil
}

// errReached ends the watch once the store has Options.Until.
var errReached = errors.New("the revision is stored")

// run is the state of one call to Run.
type run struct {
	*Stream
	base           backup.Entry
	manifest       backup.Manifest
	cluster        uint64 // etcd's cluster ID; 0 if the manifest has none
	buffer         *buffer
	leases         *leases
	progress       Progress
	lag            lagTracker
	historyChecked bool // checkHistory has passed
}

// lagTracker detects when the stored deltas have lagged behind a responsive etcd for too long.
type lagTracker struct {
	limit  time.Duration
	since  time.Time // start of the last flush that caught up, or of the first after etcd responded again
	silent bool      // etcd did not respond during the last flush
}

// observe records one flush. It returns how long the deltas have been lagging, and whether that exceeds the limit.
func (p *lagTracker) observe(began, ended time.Time, caughtUp, silent bool) (late time.Duration, over bool) {
	if caughtUp || p.silent && !silent {
		p.since = began
	}
	p.silent = silent
	late = ended.Sub(p.since)
	return late, !caughtUp && !silent && late > p.limit
}

func (s *Stream) begin(base backup.Entry, manifest backup.Manifest) (*run, error) {
	if base.Revision != manifest.Revision || base.Cluster != manifest.Cluster || base.Generation != manifest.Generation {
		return nil, fmt.Errorf("the manifest is for %s, generation %d, revision %d: it belongs to another backup",
			manifest.Cluster, manifest.Generation, manifest.Revision)
	}
	cluster := uint64(0)
	if manifest.ClusterID != "" {
		var err error
		if cluster, err = strconv.ParseUint(manifest.ClusterID, 16, 64); err != nil {
			return nil, fmt.Errorf("manifest: clusterID: %w", err)
		}
	}
	filled := *s
	filled.fill()
	from := max(1, base.Reaches()) // an empty etcd is at revision 1
	return &run{
		Stream: &filled, base: base, manifest: manifest, cluster: cluster,
		buffer:   newBuffer(from, filled.Options.MaxBytes),
		leases:   newLeases(filled.Client, filled.Options.Interval),
		progress: Progress{Base: base.Revision, Last: from, Proved: time.Now()},
		lag:      lagTracker{limit: filled.Options.MaxLag, since: time.Now()},
	}, nil
}

func (s *Stream) fill() {
	if s.Options.Interval <= 0 {
		s.Options.Interval = 2 * time.Second
	}
	if s.Options.MaxBytes <= 0 {
		s.Options.MaxBytes = 64 << 20
	}
	if s.Options.MaxLag <= 0 {
		s.Options.MaxLag = 2 * time.Minute
	}
	if s.Fence == nil {
		s.Fence = func(context.Context) error { return nil }
	}
	if s.Observe == nil {
		s.Observe = func(Progress) {}
	}
	if s.Log == nil {
		s.Log = slog.Default()
	}
	s.Log = s.Log.With("etcd", "deltas")
}

// flushLoop stores a delta every interval, whenever the buffer is half full, and once more when ctx or the watch ends.
func (r *run) flushLoop(ctx, watching context.Context) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(watching, stop)()

	r.leases.list(ctx)
	working, end := stall.WithGracePeriod(ctx, shutdownGrace)
	defer end()
	tick := time.NewTicker(r.Options.Interval)
	defer tick.Stop()
	if r.Options.Until > 0 {
		send(r.buffer.early)
	}
	for {
		select {
		case <-ctx.Done():
			r.catchUp(watching)
			if err := r.store(working, 0); err != nil {
				r.Log.Info("deltas: the final delta was not stored", "error", err)
			}
			return ctx.Err()
		case <-tick.C:
		case <-r.buffer.early:
		}
		if err := r.flush(working); err != nil {
			return err
		}
		if until := r.Options.Until; until > 0 && r.progress.Last >= until {
			return errReached
		}
	}
}

// shutdownGrace is how long a stopped stream may take to store its final delta. The machine may be shutting down, and in a single-member
// cluster no other node has those writes.
const shutdownGrace = catchUpWithin + 5*time.Second

// catchUpWithin is the part of that time in which the stream waits for etcd. A stop takes that much longer if etcd has ended first.
const catchUpWithin = time.Second

// catchUp waits until the watch has delivered every write that etcd has acknowledged.
func (r *run) catchUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, catchUpWithin)
	defer cancel()
	if present, err := r.currentRevision(ctx); err == nil {
		r.buffer.await(ctx, present, catchUpWithin)
	}
}

// flush stores the events seen so far, and checks whether they include all writes made before it started.
func (r *run) flush(ctx context.Context) error {
	began := time.Now()
	present, unknown := r.currentRevision(ctx)
	if errors.Is(unknown, ErrGap) {
		return unknown
	}
	if unknown == nil {
		r.buffer.await(ctx, present, r.Options.Interval/2)
	}
	if err := r.store(ctx, present); err != nil {
		return err
	}
	caughtUp := unknown == nil && r.progress.Last >= present
	if caughtUp {
		r.progress.Proved = began
	}
	r.report(unknown)
	if late, over := r.lag.observe(began, time.Now(), caughtUp, unknown != nil); over {
		return fmt.Errorf("etcd is at revision %d, the stored deltas reach %d and have not caught up for %s: %w",
			present, r.progress.Last, late.Round(time.Millisecond), ErrBehind)
	}
	return ctx.Err()
}

// currentRevision returns the cluster's revision, confirmed by a quorum.
func (r *run) currentRevision(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, max(time.Second, r.Options.Interval))
	defer cancel()
	seen := r.buffer.end()
	answer, err := r.Client.Get(ctx, "\x00", clientv3.WithCountOnly())
	if err != nil {
		return 0, fmt.Errorf("querying etcd's revision: %w", err)
	}
	if err := r.checkClusterID(answer.Header.ClusterId); err != nil {
		return 0, err
	}
	if answer.Header.Revision < seen {
		return 0, r.staleDataError("etcd is at revision %d after it was at %d", answer.Header.Revision, seen)
	}
	return answer.Header.Revision, nil
}

// checkClusterID rejects responses from a different cluster, since a restore or rescue may have replaced the original.
func (r *run) checkClusterID(cluster uint64) error {
	if r.cluster != 0 && r.cluster != cluster {
		return fmt.Errorf("etcd's cluster id is %x, but the backup's is %x: %w", cluster, r.cluster, ErrGap)
	}
	return nil
}

// store uploads one delta, if anything was written.
func (r *run) store(ctx context.Context, present int64) error {
	changes, last := r.buffer.cut()
	if len(changes) == 0 {
		return nil
	}
	alive, all := r.leases.alive(ctx, changes)
	d := &Delta{Changes: changes, Leases: alive, Header: Header{
		Cluster: r.manifest.Cluster, UID: r.manifest.UID, Generation: r.manifest.Generation,
		Base: r.progress.Last, Last: last, Events: len(changes), Taken: time.Now().UTC(),
		Settled: all && present > 0 && last >= present,
	}}
	if err := r.upload(ctx, d); err != nil {
		return err
	}
	r.buffer.stored()
	r.progress.Last, r.progress.Uploaded = last, time.Now()
	return nil
}

func (r *run) report(err error) {
	r.progress.Err = err
	r.progress.Age = time.Since(r.progress.Proved)
	r.progress.Bytes = r.buffer.held()
	r.Observe(r.progress)
}
