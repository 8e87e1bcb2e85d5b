package auditlog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"

	"rekindle/agent/store"
	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
)

const (
	// interval lies between two uploads. A killed master loses that much and one request; half as much doubles the cost.
	interval = 5 * time.Second
	// putWithin limits one upload.
	putWithin = 30 * time.Second
	// warnAfter is how long uploads fail before the operator is told.
	warnAfter = time.Minute
	// firstWithin is how long a new master may have no record, as its API server has yet to start. After that, the time is a gap.
	firstWithin = 10 * time.Minute
	// maxBridge is how far back a gap gets a segment in each hour. It bounds the requests after a jump of the clock.
	maxBridge = 14 * 24 * time.Hour
)

// Uploader copies one master's log. All exported fields are required, and the paths are real ones.
type Uploader struct {
	Log      string // the file that the API server writes
	State    string // a file that survives a reboot
	Running  string // a file that does not
	Instance string
	Store    store.Records
	Logger   *slog.Logger
	Born     func(*os.File) time.Time // osfile.Born, unless a test has its own clock

	mu      sync.Mutex
	last    state
	pending []byte // the content of last, until the store has it
	crashed bool   // the machine has stopped without an end, and no segment says so yet
	loaded  bool
	astray  bool // the API server may write to a file that has lost its name
}

// state is the newest segment, and where its lines are.
type state struct {
	Segment Segment  `json:"segment"`
	From    position `json:"from"`
	Length  int64    `json:"length"`
	// LostUntil is set after a break. All segments are marked as Lost until the log has a record that is newer than this.
	LostUntil time.Time `json:"doubt,omitzero"`
}

// end returns the position after the segment's lines.
func (s state) end() position {
	at := s.From
	at.Offset += s.Length
	return at
}

// markLost extends LostUntil to a time.
func (s *state) markLost(until time.Time) {
	if until.After(s.LostUntil) {
		s.LostUntil = until
	}
}

// Run uploads until ctx ends. It calls report with a lasting failure, and after each success with nil, or with why the log
// cannot be found.
func (u *Uploader) Run(ctx context.Context, report func(error)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for worked := time.Now(); ; {
		err := u.catchUp(ctx, false)
		if err == nil {
			worked = time.Now()
			report(u.checkFound())
		} else if isHopeless(err) || time.Since(worked) > warnAfter {
			report(err)
		}

		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// checkFound returns an error while the API server's records may go to another file than the log.
func (u *Uploader) checkFound() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.astray {
		return nil
	}
	return fmt.Errorf("%s was removed, renamed or replaced, and has no new record: the API server keeps the old file open. "+
		"Restart it with `crictl stop $(crictl ps -q --name kube-apiserver)`, and keep logrotate away from that directory", u.Log)
}

// Finish is called once the API server has ended. It returns when the store has the whole log, or will never take it, or ctx ends.
func (u *Uploader) Finish(ctx context.Context) error {
	for {
		err := u.catchUp(ctx, true)
		if err == nil || isHopeless(err) || sleep.About(ctx, time.Second) != nil {
			return err
		}
	}
}

// isHopeless reports whether an error lasts until somebody acts. It must not keep a master from being replaced.
func isHopeless(err error) bool {
	return ofDisk(err) != nil || errors.Is(err, store.ErrDenied) || errors.Is(err, store.ErrNoStore)
}

// catchUp uploads all that the log has.
func (u *Uploader) catchUp(ctx context.Context, ending bool) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	files, err := openLog(u.Log, u.last.From.Newest, u.Born)
	defer files.close()
	if err == nil && !u.loaded {
		err = u.load(files)
	}
	if err == nil {
		err = u.put(ctx)
	}

	for more := true; err == nil && more; {
		more, err = u.cut(ctx, files, ending)
	}
	u.astray = !u.last.LostUntil.IsZero() && files.isAstray(u.last.From)
	return err
}

// load continues where the last agent was. It does not know whether the store has that agent's last segment.
func (u *Uploader) load(files logFiles) error {
	data, _ := os.ReadFile(u.State) // without it, a new series repeats what the disk has
	if json.Unmarshal(data, &u.last) != nil || u.last.Segment.Instance != u.Instance {
		u.last, u.loaded = state{Segment: Segment{Instance: u.Instance, Series: rand.Text()[:6]}}, true
		return nil
	}

	i, err := files.find(u.last.end())
	if err != nil {
		return err
	}
	if u.last.Length == 0 {
		u.pending = compress(nil)
	} else if i >= 0 {
		b, err := files[i].read(u.last.From, u.last.Length)
		if err != nil {
			return err
		}
		u.pending = compress(b.lines)
	}
	_, err = os.Stat(u.Running)
	u.crashed, u.loaded = err != nil && !u.last.Segment.End, true
	return nil
}

// cut uploads the next segment, if one is due, and reports whether the log has more.
func (u *Uploader) cut(ctx context.Context, files logFiles, ending bool) (more bool, err error) {
	now := time.Now()
	b, err := files.next(u.last.end(), now)
	if err != nil {
		return false, err
	}
	if !u.weigh(b, now, ending) {
		u.last.From, u.last.Length = b.from, 0
		return false, nil
	}

	next := state{From: b.from, Length: b.length, LostUntil: u.last.LostUntil, Segment: Segment{First: cmp.Or(b.first, now), Last: cmp.Or(b.last, now),
		Lost: b.damaged || !u.last.LostUntil.IsZero(), End: ending && !b.more}}
	if b.last.After(next.LostUntil) {
		next.LostUntil = time.Time{}
	}
	if b.damaged { // perhaps after its last record
		next.markLost(slices.MinFunc([]time.Time{next.Segment.Last, now}, time.Time.Compare))
	}

	if next.Segment.Lost {
		if err := u.bridge(ctx, next.Segment.First); err != nil {
			return false, err
		}
	}
	return b.more, u.send(ctx, next, b.lines)
}

// weigh adds what a batch shows to LostUntil, and reports whether a segment is due.
func (u *Uploader) weigh(b batch, now time.Time, ending bool) (due bool) {
	was, wasSure := u.last.Segment, u.last.LostUntil.IsZero()
	silence, unsure := now.Sub(was.Last).Abs(), b.unsure
	idle := silence >= IdleInterval
	if b.from.Digest == "" {
		idle = silence >= firstWithin
		unsure = idle && was.Number > 0
	}

	emptyDue := !was.End && (ending || idle)
	if u.crashed || emptyDue && unsure {
		u.last.markLost(now)
	}
	u.last.markLost(b.lostUntil)
	u.crashed = false
	return b.length > 0 || emptyDue || wasSure && !u.last.LostUntil.IsZero()
}

// bridge ends each hour of a gap with an empty segment, because a search lists only its own hours.
func (u *Uploader) bridge(ctx context.Context, until time.Time) error {
	for u.last.Segment.Number > 0 {
		from := slices.MaxFunc([]time.Time{u.last.Segment.Last.Add(time.Millisecond), until.Add(-maxBridge)}, time.Time.Compare)
		end := from.Truncate(time.Hour).Add(time.Hour - time.Millisecond)
		if !end.Before(until) {
			break
		}
		empty := state{Segment: Segment{First: end, Last: end, Lost: true}, From: u.last.end(), LostUntil: u.last.LostUntil}
		if err := u.send(ctx, empty, nil); err != nil {
			return err
		}
	}
	return nil
}

// send makes a segment the next of the series, saves the state, and then creates the object.
func (u *Uploader) send(ctx context.Context, next state, lines []byte) error {
	was, s := u.last.Segment, &next.Segment
	s.Instance, s.Series, s.Number, s.After = was.Instance, was.Series, was.Number+1, cmp.Or(was.Last, s.First)
	u.last, u.pending = next, compress(lines)

	data, err := json.Marshal(u.last)
	if err == nil {
		err = errors.Join(osfile.WriteDurably(u.State, data, 0o600), os.WriteFile(u.Running, nil, 0o600))
	}
	if err != nil {
		u.Logger.Warn("a restarted agent may upload audit records twice", "error", err)
	}
	return u.put(ctx)
}

// put creates the pending object. It is one request, since the masters' policy allows only writes with If-None-Match.
func (u *Uploader) put(ctx context.Context) error {
	if u.pending == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, putWithin)
	defer cancel()
	key := u.last.Segment.Key()
	_, err := u.Store.Put(ctx, key, u.pending, "")
	if errors.Is(err, store.ErrConflict) { // S3 also answers so while an earlier attempt is under way, which may yet fail
		_, _, err = u.Store.Get(ctx, key)
	}
	if err != nil && !errors.Is(err, store.ErrArchived) {
		return err
	}
	u.pending = nil
	return nil
}

func compress(lines []byte) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(lines) // a buffer takes everything
	_ = w.Close()
	return packed.Bytes()
}
