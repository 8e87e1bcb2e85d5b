package maintenance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/restore"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/sleep"
)

// drillRecord holds the result of the last drill, and whether a drill is in progress.
type drillRecord struct {
	status.EtcdDrill
	Good  string    `json:"good,omitempty"` // the last backup that was restored successfully
	Begun time.Time `json:"begun,omitzero"` // when the drill in progress started; zero: there is none
	By    string    `json:"by,omitempty"`   // the instance that runs it

	Failures int `json:"failures,omitempty"` // in a row
}

const (
	drillLimit    = time.Hour
	drillSkew     = 2 * time.Hour   // tolerated clock skew between nodes; times further in the future are ignored
	drillRetry    = 4 * time.Minute // after a failure, which an outage may have caused; it doubles with each further one
	drillParallel = 2               // ranges read in parallel; low because a drill is not urgent
	drillReserve  = 512 << 20       // bytes to keep free in addition to a drill and a backup
)

// due reports whether a drill is due. The times come from other nodes' clocks. A clock that is off by an hour shifts the drill by that
// much, but never causes two drills at once.
func (d *drillRecord) due(now time.Time, every time.Duration) bool {
	if since := now.Sub(d.Begun); !d.Begun.IsZero() && since > -drillSkew && since < drillLimit+drillSkew {
		return false
	}
	if d.Failed != "" {
		every = sleep.Backoff(max(d.Failures-1, 0), drillRetry, every)
	}
	since := now.Sub(d.At)
	return d.At.IsZero() || since >= every || since < -drillSkew
}

// drills periodically restores a backup to prove that it is usable.
func (t *leaderTerm) drills(ctx context.Context) {
	every := min(t.tuning.drill, t.Config.Drill/4)
	for wait := every / 4; sleep.About(ctx, wait) == nil; wait = every {
		if err := t.drillIfDue(ctx); err != nil && ctx.Err() == nil {
			t.Logger.Warn("restore drill", "etcd", t.Member.Name, "error", err)
		}
	}
}

func (t *leaderTerm) drillIfDue(ctx context.Context) error {
	last, was, err := t.lastDrill(ctx)
	if err != nil {
		return err
	}
	if !last.At.IsZero() {
		t.updateStatus(func(e *status.Etcd) { e.Drill = &last.EtcdDrill })
	}
	if last.By != "" && t.hasDropped(ctx, last.By) {
		last.Begun, last.By = time.Time{}, ""
	}
	if !last.due(time.Now(), t.Config.Drill) {
		return nil
	}
	entries, err := backup.List(ctx, t.Store, t.Member.Name)
	if err != nil {
		return err
	}
	candidates := backup.Candidates(entries, t.record.Generation)
	if len(candidates) == 0 {
		return nil
	}
	return t.drillNow(ctx, candidates[0], last, was)
}

// hasDropped reports whether an instance's claim is known to be left over: it is this node's own, or the instance has no member any more.
func (t *leaderTerm) hasDropped(ctx context.Context, instance string) bool {
	record, _, _ := t.Reconciler.RecentLineage(ctx, t.Member.Name, fenceFor) // nil if it is unknown
	return instance == t.Instance || record != nil && !slices.Contains(record.Instances(), instance)
}

// drillNow runs a drill. It first claims it in the record, so that no other node runs one at the same time.
func (t *leaderTerm) drillNow(ctx context.Context, entry backup.Entry, last drillRecord, was store.Version) error {
	if err := t.drillRoom(ctx, entry); err != nil {
		result := status.EtcdDrill{At: time.Now().UTC(), Backup: entry.ID, Failed: err.Error()}
		t.updateStatus(func(e *status.Etcd) { e.Drill = &result })
		return err // another node may have enough space
	}
	next := last
	next.Begun, next.By = time.Now().UTC(), t.Instance
	claim, err := t.putDrill(ctx, next, was)
	if errors.Is(err, store.ErrConflict) {
		return nil // another node was faster
	}
	if err != nil {
		return err
	}
	result := t.Drill(ctx, entry)
	next.Begun, next.By = time.Time{}, ""
	if ctx.Err() == nil { // an interrupted drill is left to the next leader
		next.EtcdDrill = result
		next.Failures++
		if result.Failed == "" {
			next.Good, next.Failures = entry.ID, 0
		}
		t.updateStatus(func(e *status.Etcd) { e.Drill = &result })
		t.Logger.Info("restore drill", "etcd", t.Member.Name, "backup", result.Backup, "failed", result.Failed, "seconds", result.Seconds)
	}
	return t.endDrill(ctx, next, claim)
}

// endDrill writes the drill's result. It retries for a short time, even if the term has ended.
func (t *leaderTerm) endDrill(ctx context.Context, next drillRecord, claim store.Version) error {
	const timeout = 30 * time.Second
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	for {
		_, err := t.putDrill(ctx, next, claim)
		if err == nil || errors.Is(err, store.ErrConflict) || sleep.About(ctx, t.tuning.retry) != nil {
			return err
		}
	}
}

func (t *leaderTerm) putDrill(ctx context.Context, record drillRecord, was store.Version) (store.Version, error) {
	data, err := json.MarshalIndent(record, "", "  ")
	if err != nil {
		return "", err
	}
	return t.Store.Put(ctx, storekey.Drill(t.Member.Name), append(data, '\n'), was)
}

// lastDrill returns the drill record, or the zero value if there is none.
func (t *leaderTerm) lastDrill(ctx context.Context) (last drillRecord, was store.Version, err error) {
	data, was, err := t.Store.Get(ctx, storekey.Drill(t.Member.Name))
	if errors.Is(err, store.ErrAbsent) {
		return drillRecord{}, "", nil
	}
	if err != nil {
		return drillRecord{}, "", err
	}
	if json.Unmarshal(data, &last) != nil {
		return drillRecord{}, was, nil // an invalid record gets overwritten
	}
	return last, was, nil
}

// drillRoom checks that there is disk space for a restored database as well as the next snapshot.
func (c *Maintainer) drillRoom(ctx context.Context, entry backup.Entry) error {
	spool, err := c.Path(c.Config.SpoolDir)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(spool, 0o700); err != nil {
		return err
	}
	manifest, err := backup.ReadManifest(ctx, c.Store, entry)
	if err != nil {
		return nil //nolint:nilerr // the drill reports this error
	}
	free, err := c.freeSpace(spool)
	if err != nil {
		return err
	}
	need := 2*manifest.Size + manifest.Size/5 + drillReserve
	if free < need {
		return fmt.Errorf("%s: %d MiB are free, but %d MiB are needed to try a restore: make room, or set etcd.backup.spoolDir",
			spool, free>>20, need>>20)
	}
	return nil
}

// Drill restores a backup and its deltas into a scratch directory in the spool directory, inspects the result, and removes it.
func (c *Maintainer) Drill(ctx context.Context, entry backup.Entry) status.EtcdDrill {
	result := status.EtcdDrill{Backup: entry.ID}
	start := time.Now()
	revision, err := c.drill(ctx, entry)
	result.At, result.Seconds, result.Revision = time.Now().UTC(), time.Since(start).Seconds(), revision
	if err != nil {
		result.Failed = err.Error()
	}
	return result
}

func (c *Maintainer) drill(ctx context.Context, entry backup.Entry) (revision int64, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, drillLimit, fmt.Errorf("not restored within %s", drillLimit))
	defer cancel()
	if err := c.clearScratch(); err != nil {
		return 0, err
	}
	scratch, err := c.scratch()
	if err != nil {
		return 0, err
	}
	if err := os.MkdirAll(scratch, 0o700); err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.clearScratch()) }()
	result, err := restore.Trial(ctx, c.Store, scratch, datadir.Options{}, restore.Options{
		Backup: entry, MaxEtcd: c.Member.Version, Quota: c.Member.Quota(), Parallel: drillParallel, Log: c.Logger,
	})
	return result.Reached, err
}

func (c *Maintainer) scratch() (string, error) {
	spool, err := c.Path(c.Config.SpoolDir)
	return filepath.Join(spool, "drill-"+c.Member.Name), err
}

// clearScratch removes the files of a finished or interrupted drill.
func (c *Maintainer) clearScratch() error {
	scratch, err := c.scratch()
	if err != nil {
		return err
	}
	return os.RemoveAll(scratch)
}
