package auditlog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"

	"rekindle/agent/osfile"
	"rekindle/agent/sleep"
	"rekindle/agent/store"
)

const (
	// interval lies between two uploads. A killed master loses that much and one request; half as much doubles the cost.
	interval = 5 * time.Second
	// putWithin limits one upload.
	putWithin = 30 * time.Second
	// warnAfter is how long uploads fail before the operator is told.
	warnAfter = time.Minute
)

// Uploader copies one master's log. All exported fields are required, and the paths are real ones.
type Uploader struct {
	Log      string // the file that the API server writes
	State    string // a file that survives a reboot
	Running  string // a file that does not
	Instance string
	Store    store.Records
	Logger   *slog.Logger

	mu      sync.Mutex
	last    state
	pending []byte // the content of last, until the store has it
	crashed bool   // the machine has stopped without an end, and no segment says so yet
	loaded  bool
}

// state is the newest segment, and where its lines are.
type state struct {
	Segment Segment  `json:"segment"`
	From    position `json:"from"`
	Length  int64    `json:"length"`
}

// Run uploads until ctx ends. It calls report with a lasting failure, and with nil after each success.
func (u *Uploader) Run(ctx context.Context, report func(error)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for worked := time.Now(); ; {
		err := u.catchUp(ctx, false)
		if err == nil {
			worked = time.Now()
		}
		if err == nil || isHopeless(err) || time.Since(worked) > warnAfter {
			report(err)
		}

		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// Finish is called once the API server has ended. It returns when the store has the whole log, or will never take it, or ctx ends.
func (u *Uploader) Finish(ctx context.Context) error {
	for {
		err := u.catchUp(ctx, true)
		if err == nil || isHopeless(err) || sleep.For(ctx, time.Second) != nil {
			return err
		}
	}
}

// isHopeless reports whether an error lasts until somebody acts. It must not keep a master from being replaced.
func isHopeless(err error) bool {
	_, ofDisk := errors.AsType[*os.PathError](err)
	return ofDisk || errors.Is(err, store.ErrDenied) || errors.Is(err, store.ErrNoStore)
}

// catchUp uploads all that the log has.
func (u *Uploader) catchUp(ctx context.Context, ending bool) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	files, err := openLog(u.Log)
	defer files.close()
	if err == nil && !u.loaded {
		err = u.load(files)
	}

	for more := true; err == nil; {
		if err = u.put(ctx); err != nil || !more {
			break
		}
		more, err = u.cut(files, ending)
	}
	return err
}

// load continues where the last agent was. It does not know whether the store has that agent's last segment.
func (u *Uploader) load(files logFiles) error {
	data, _ := os.ReadFile(u.State) // without it, a new series repeats what the disk has
	if json.Unmarshal(data, &u.last) != nil || u.last.Segment.Instance != u.Instance {
		u.last, u.loaded = state{Segment: Segment{Instance: u.Instance, Series: rand.Text()[:6]}}, true
		return nil
	}

	if u.last.Length == 0 {
		u.pending = compress(nil)
	} else if i := files.index(u.last.From); i >= 0 {
		b, err := files[i].read(u.last.From, u.last.Length, true)
		if err != nil {
			return err
		}
		u.pending = compress(b.lines)
	}
	_, err := os.Stat(u.Running)
	u.crashed, u.loaded = err != nil && !u.last.Segment.End, true
	return nil
}

// cut makes the next segment, if one is due, and reports whether the log has more.
func (u *Uploader) cut(files logFiles, ending bool) (more bool, err error) {
	was, at, now := u.last.Segment, u.last.From, time.Now()
	at.Offset += u.last.Length
	b, err := files.next(at)
	emptyDue := !was.End && (ending || now.Sub(was.Last).Abs() >= IdleInterval)
	if err != nil || b.length == 0 && !emptyDue {
		return false, err
	}

	next := Segment{Instance: was.Instance, Series: was.Series, Number: was.Number + 1, First: cmp.Or(b.first, now), Last: cmp.Or(b.last, now),
		Lost: b.lost || u.crashed, End: ending && !b.more}
	next.After = cmp.Or(was.Last, next.First)
	u.last, u.pending, u.crashed = state{Segment: next, From: b.from, Length: b.length}, compress(b.lines), false

	data, err := json.Marshal(u.last)
	if err == nil {
		err = errors.Join(osfile.WriteFile(u.State, data, 0o600, ""), osfile.Sync(filepath.Dir(u.State)), os.WriteFile(u.Running, nil, 0o600))
	}
	if err != nil {
		u.Logger.Warn("a restarted agent may upload audit records twice", "error", err)
	}
	return b.more, nil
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
