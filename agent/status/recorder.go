package status

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/secret"
)

const (
	// HeartbeatInterval is how often the file is written when nothing changes, so that readers can detect a hung agent.
	HeartbeatInterval = 10 * time.Second

	writeInterval = 100 * time.Millisecond // changes within it share one write
	changedLimit  = 200                    // a first boot changes hundreds of paths; the file stays small
)

// Recorder holds the node's state and keeps a file in sync with it. Its methods are safe for concurrent use and return immediately. They
// do nothing on a nil Recorder, so that commands can run boot code without one.
type Recorder struct {
	path string
	log  *slog.Logger

	mu      sync.Mutex
	status  Status
	waits   map[uint64]Pending
	lastID  uint64
	closing sync.Once

	writing sync.Mutex    // serialises writes, so that older state never overwrites newer
	changed chan struct{} // holds one token while the file is out of date
	stop    chan struct{}
	done    chan error
}

// NewRecorder starts maintaining the file at path, in state booting. Close stops it and leaves the file in place.
func NewRecorder(path, version string, logger *slog.Logger) *Recorder {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	now := time.Now()
	own, _ := processStat(os.Getpid()) // zero where there is no /proc; Read then trusts the PID alone
	r := &Recorder{
		path: path,
		log:  logger,
		status: Status{
			Version: Version,
			State:   StateBooting,
			Reason:  reasons.Booting,
			Since:   now,
			Agent:   Agent{Version: version, PID: os.Getpid(), StartTicks: own.Starttime, Started: now, Heartbeat: now},
			Boot:    Boot{Started: now},
		},
		waits:   map[uint64]Pending{},
		changed: make(chan struct{}, 1),
		stop:    make(chan struct{}),
		done:    make(chan error, 1),
	}
	r.changed <- struct{}{}
	go func() { r.done <- r.writeLoop() }()
	return r
}

// Close writes the final state and stops updating the file. It returns the error of that write.
func (r *Recorder) Close() (err error) {
	if r != nil {
		r.closing.Do(func() {
			close(r.stop)
			err = <-r.done
		})
	}
	return err
}

// Snapshot returns a copy of the current state.
func (r *Recorder) Snapshot() *Status {
	if r == nil {
		return &Status{Version: Version}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s := deepCopy(r.status, nil)
	s.Waits = []Pending{}
	for _, id := range slices.Sorted(maps.Keys(r.waits)) {
		s.Waits = append(s.Waits, r.waits[id])
	}
	return &s
}

// SetIdentity records the node's identity. It may be called again as more becomes known.
func (r *Recorder) SetIdentity(id Identity) {
	r.update(func(s *Status) { s.Identity = id })
}

// SetOnce records that the agent exits after the boot, so that its exit does not make the status stale.
func (r *Recorder) SetOnce() {
	r.update(func(s *Status) { s.Agent.Once = true })
}

// SetSources records where the configuration layers came from, lowest first.
func (r *Recorder) SetSources(sources ...Source) {
	r.update(func(s *Status) { s.Boot.Sources = deepCopy(sources, secret.Mask) })
}

// SetAssets records where the assets came from.
func (r *Recorder) SetAssets(a Assets) {
	r.update(func(s *Status) { s.Assets = deepCopy(a, secret.Mask) })
}

// Fetched records the number of asset bytes downloaded.
func (r *Recorder) Fetched(bytes int64) {
	r.update(func(s *Status) { s.Assets.Fetched = bytes })
}

// SetUnits replaces the list of units.
func (r *Recorder) SetUnits(units ...Unit) {
	r.update(func(s *Status) { s.Units = slices.Clone(units) })
}

// Applied records that a plan was applied. It counts all changes, but lists only the first changedLimit.
func (r *Recorder) Applied(plan string, took time.Duration, changed ...string) {
	r.update(func(s *Status) {
		s.Apply = Apply{
			At:      time.Now(),
			Seconds: seconds(took),
			Changes: len(changed),
			Changed: slices.Clone(changed[:min(len(changed), changedLimit)]),
			Plan:    plan,
		}
	})
}

// Begin implements progress.Waits.
func (r *Recorder) Begin(ctx context.Context, name, forWhat string) progress.WaitFunc {
	return r.BeginOn(ctx, name, forWhat).Done
}

// BeginOn announces a wait that can report the result of each attempt; see progress.WaitingOn.
func (r *Recorder) BeginOn(ctx context.Context, name, forWhat string) *progress.Ongoing {
	if r == nil {
		return new(progress.Ongoing)
	}
	deadline, _ := ctx.Deadline()
	wait := Pending{Name: name, For: forWhat, Since: time.Now(), Deadline: deadline}
	var id uint64
	r.update(func(*Status) {
		r.lastID++
		id = r.lastID
		r.waits[id] = wait
	})
	return progress.NewOngoing(func(last string) { r.updateWait(id, last) }, func() { r.update(func(*Status) { delete(r.waits, id) }) })
}

func (r *Recorder) updateWait(id uint64, last string) {
	last = sanitize(last, waitTextLimit)
	r.update(func(*Status) {
		if wait, ok := r.waits[id]; ok {
			wait.Last = last
			r.waits[id] = wait
		}
	})
}

// update changes the state under the lock and wakes writeLoop.
func (r *Recorder) update(change func(*Status)) {
	if r == nil {
		return
	}
	r.mu.Lock()
	change(&r.status)
	r.mu.Unlock()
	select {
	case r.changed <- struct{}{}:
	default:
	}
}

// writeLoop writes the file after every change, at most once per writeInterval, and every HeartbeatInterval. After Close, it returns the
// error of the final write.
func (r *Recorder) writeLoop() error {
	beat := time.NewTicker(HeartbeatInterval)
	defer beat.Stop()
	pause := time.NewTimer(writeInterval)
	defer pause.Stop()
	healthy := true
	for {
		select {
		case <-r.stop:
			return r.write(true)
		case <-r.changed:
		case <-beat.C:
		}
		err := r.write(false)
		if err != nil && healthy { // log once per outage; ten writes a second would flood the log
			r.log.Warn("status file not written", "path", r.path, "err", err)
		}
		healthy = err == nil
		pause.Reset(writeInterval)
		select {
		case <-r.stop:
			return r.write(true)
		case <-pause.C:
		}
	}
}

func (r *Recorder) write(last bool) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.mu.Lock()
	r.status.Agent.Heartbeat = time.Now()
	if last {
		r.status.Agent.Stopped = r.status.Agent.Heartbeat
	}
	r.mu.Unlock()
	data, err := json.MarshalIndent(r.Snapshot(), "", "  ")
	if err != nil {
		return fmt.Errorf("status: %w", err)
	}
	return progress.Replace(r.path, append(data, '\n'))
}

// Sync writes the file immediately, for readers that are about to be notified of a change. It does nothing on a nil Recorder.
func (r *Recorder) Sync() error {
	if r == nil {
		return nil
	}
	return r.write(false)
}
