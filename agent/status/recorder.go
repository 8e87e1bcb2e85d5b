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

	"rekindle/agent/log"
	"rekindle/agent/progress"
	"rekindle/agent/reasons"
)

const (
	// HeartbeatInterval is how often the file is written when nothing changes, so that readers can detect a hung agent.
	HeartbeatInterval = 10 * time.Second

	writeInterval = 100 * time.Millisecond // changes within it share one write
	changedShown  = 200                    // a first boot changes hundreds of paths; the file stays small
)

// Recorder holds the node's state and keeps a file in sync with it. Its methods are safe for concurrent use and return immediately. They
// do nothing on a nil Recorder, so that commands can run boot code without one.
type Recorder struct {
	path string
	log  *slog.Logger

	mu      sync.Mutex
	now     Status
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
	b := &Recorder{
		path: path,
		log:  logger,
		now: Status{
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
	b.changed <- struct{}{}
	go func() { b.done <- b.writeLoop() }()
	return b
}

// Close writes the final state and stops updating the file. It returns the error of that write.
func (b *Recorder) Close() (err error) {
	if b != nil {
		b.closing.Do(func() {
			close(b.stop)
			err = <-b.done
		})
	}
	return err
}

// Snapshot returns a copy of the current state.
func (b *Recorder) Snapshot() *Status {
	if b == nil {
		return &Status{Version: Version}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	s := deepCopy(b.now, nil)
	s.Waits = []Pending{}
	for _, id := range slices.Sorted(maps.Keys(b.waits)) {
		s.Waits = append(s.Waits, b.waits[id])
	}
	return &s
}

// SetIdentity records the node's identity. It may be called again as more becomes known.
func (b *Recorder) SetIdentity(id Identity) {
	b.update(func(s *Status) { s.Identity = id })
}

// SetOnce records that the agent exits after the boot, so that its exit does not make the status stale.
func (b *Recorder) SetOnce() {
	b.update(func(s *Status) { s.Agent.Once = true })
}

// SetSources records where the configuration layers came from, lowest first.
func (b *Recorder) SetSources(sources ...Source) {
	b.update(func(s *Status) { s.Boot.Sources = deepCopy(sources, log.Redact) })
}

// SetAssets records where the assets came from.
func (b *Recorder) SetAssets(a Assets) {
	b.update(func(s *Status) { s.Assets = deepCopy(a, log.Redact) })
}

// Fetched records the number of asset bytes downloaded.
func (b *Recorder) Fetched(bytes int64) {
	b.update(func(s *Status) { s.Assets.Fetched = bytes })
}

// SetUnits replaces the list of units.
func (b *Recorder) SetUnits(units ...Unit) {
	b.update(func(s *Status) { s.Units = slices.Clone(units) })
}

// Applied records that a plan was applied. It counts all changes, but lists only the first changedShown.
func (b *Recorder) Applied(plan string, took time.Duration, changed ...string) {
	b.update(func(s *Status) {
		s.Apply = Apply{
			At:      time.Now(),
			Seconds: seconds(took),
			Changes: len(changed),
			Changed: slices.Clone(changed[:min(len(changed), changedShown)]),
			Plan:    plan,
		}
	})
}

// Begin implements progress.Waits.
func (b *Recorder) Begin(ctx context.Context, name, forWhat string) progress.WaitFunc {
	return b.BeginOn(ctx, name, forWhat).Done
}

// BeginOn announces a wait that can report the result of each attempt; see progress.WaitingOn.
func (b *Recorder) BeginOn(ctx context.Context, name, forWhat string) *progress.Ongoing {
	if b == nil {
		return new(progress.Ongoing)
	}
	deadline, _ := ctx.Deadline()
	wait := Pending{Name: name, For: forWhat, Since: time.Now(), Deadline: deadline}
	var id uint64
	b.update(func(*Status) {
		b.lastID++
		id = b.lastID
		b.waits[id] = wait
	})
	return progress.NewOngoing(func(last string) { b.answered(id, last) }, func() { b.update(func(*Status) { delete(b.waits, id) }) })
}

func (b *Recorder) answered(id uint64, last string) {
	last = sanitize(last, answerShown)
	b.update(func(*Status) {
		if wait, ok := b.waits[id]; ok {
			wait.Last = last
			b.waits[id] = wait
		}
	})
}

// update changes the state under the lock and wakes writeLoop.
func (b *Recorder) update(change func(*Status)) {
	if b == nil {
		return
	}
	b.mu.Lock()
	change(&b.now)
	b.mu.Unlock()
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// writeLoop writes the file after every change, at most once per writeInterval, and every HeartbeatInterval. After Close, it returns the
// error of the final write.
func (b *Recorder) writeLoop() error {
	beat := time.NewTicker(HeartbeatInterval)
	defer beat.Stop()
	pause := time.NewTimer(writeInterval)
	defer pause.Stop()
	healthy := true
	for {
		select {
		case <-b.stop:
			return b.write(true)
		case <-b.changed:
		case <-beat.C:
		}
		err := b.write(false)
		if err != nil && healthy { // log once per outage; ten writes a second would flood the log
			b.log.Warn("status file not written", "path", b.path, "err", err)
		}
		healthy = err == nil
		pause.Reset(writeInterval)
		select {
		case <-b.stop:
			return b.write(true)
		case <-pause.C:
		}
	}
}

func (b *Recorder) write(last bool) error {
	b.writing.Lock()
	defer b.writing.Unlock()
	b.mu.Lock()
	b.now.Agent.Heartbeat = time.Now()
	if last {
		b.now.Agent.Stopped = b.now.Agent.Heartbeat
	}
	b.mu.Unlock()
	data, err := json.MarshalIndent(b.Snapshot(), "", "  ")
	if err != nil {
		return fmt.Errorf("status: %w", err)
	}
	return progress.Replace(b.path, append(data, '\n'))
}

// Sync writes the file immediately, for readers that are about to be notified of a change. It does nothing on a nil Recorder.
func (b *Recorder) Sync() error {
	if b == nil {
		return nil
	}
	return b.write(false)
}
