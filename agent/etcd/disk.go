package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.etcd.io/bbolt"

	"rekindle/agent/etcd/backup"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/etcd/delta"
	"rekindle/agent/etcd/restore"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/agent/store"
	"rekindle/internal/human"
	"rekindle/internal/osfile"
)

// staleKeys lists the keys that are dropped from a new generation: the addresses of the old API servers (kubernetes#86812, #118501) and the
// leases of the components that ran next to them. Until such a lease expires, after 15 s, no pod is scheduled and no node gets its pod
// network. A component that is still running reacquires its lease. A cloud controller's lease is kept, because masters rely on it to
// know that they must not initialise Nodes.
var staleKeys = []string{
	"/registry/masterleases/",
	"/registry/leases/kube-system/kube-controller-manager",
	"/registry/leases/kube-system/kube-scheduler",
	"/registry/leases/kube-system/rekindle-nodes",
	"/registry/leases/kube-system/rekindle-addons",
}

// foreignKeys are also dropped from a backup that was taken on another store. They describe that cluster's instances, and a controller
// that found them would detach the instances' volumes. Kubernetes then deletes the pods of the missing Nodes.
var foreignKeys = []string{"/registry/minions/", "/registry/leases/kube-node-lease/", "/registry/csinodes/", "/registry/volumeattachments/"}

// leftOut returns what a restore of that backup deletes, besides staleKeys.
func (o Origin) leftOut(entry backup.Entry) (filters []restore.Filter) {
	if entry.Generation > o.Generation {
		return nil
	}
	for _, prefix := range foreignKeys {
		filters = append(filters, restore.Filter{Prefix: prefix})
	}
	if o.Clone {
		filters = append(filters, originalsOnly...)
	}

	root := strings.TrimSuffix(cmp.Or(o.Prefix, "/registry"), "/")
	for i, filter := range filters {
		filters[i].Prefix = root + strings.TrimPrefix(filter.Prefix, "/registry")
	}
	return filters
}

// Directory is the Disk of a real node.
type Directory struct {
	Blobs  store.Blobs
	Path   func(path string) (string, error) // maps a path in the plan to the host path
	Logger *slog.Logger
}

// Inspect implements Disk.
func (d *Directory) Inspect(ctx context.Context, member plan.Etcd) (datadir.Found, error) {
	dir, err := d.Path(member.DataDir)
	if err != nil {
		return datadir.Found{}, err
	}
	return datadir.Inspect(ctx, dir, datadir.Options{})
}

// Busy implements Disk.
func (d *Directory) Busy(_ context.Context, member plan.Etcd) (bool, error) {
	dir, err := d.Path(member.DataDir)
	if err != nil {
		return false, err
	}
	return datadir.Running(dir)
}

// Gone implements Disk.
func (d *Directory) Gone(_ context.Context, member plan.Etcd) (bool, error) {
	dir, err := d.Path(member.DataDir)
	if err != nil {
		return false, err
	}
	_, err = os.Lstat(datadir.Data(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// Mark implements Disk.
func (d *Directory) Mark(_ context.Context, member plan.Etcd, marker datadir.Marker) error {
	dir, err := d.Path(member.DataDir)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return datadir.WriteMarker(dir, marker)
}

// SetAside implements Disk.
func (d *Directory) SetAside(_ context.Context, member plan.Etcd, why string) error {
	dir, err := d.Path(member.DataDir)
	if err != nil {
		return err
	}
	where, err := datadir.SetAside(dir, time.Now(), why)
	if err == nil {
		d.Logger.Warn("etcd data set aside", "etcd", member.Name, "path", where, "why", why)
	}
	return err
}

// Build implements Disk.
func (d *Directory) Build(ctx context.Context, member plan.Etcd, request Build) (Built, error) {
	dir, err := d.Path(member.DataDir)
	if err != nil {
		return Built{}, err
	}
	if err := datadir.Clear(dir); err != nil {
		return Built{}, err
	}
	options := restore.Options{
		Dir: datadir.Data(dir), Part: datadir.Part(dir),
		Name: request.Marker.Member, PeerURL: member.PeerURLOf(request.Marker.Member), Token: request.Marker.Token,
		Bump: restore.Bump, Drop: staleKeys, MaxEtcd: member.Version, Quota: member.Quota(), Log: d.Logger,
	}
	if !request.Own {
		if err := d.Mark(ctx, member, request.Marker); err != nil {
			return Built{}, err
		}
		return d.fromBackups(ctx, member, request, request.Backups, 0, options)
	}
	return d.fromOwn(ctx, member, dir, request, options)
}

// fromBackups restores the first backup that is not corrupt. A store error does not make it fall back to an older one. The revision is
// bumped above any that clients may have seen, in the backups or in the local data (seen).
func (d *Directory) fromBackups(
	ctx context.Context, member plan.Etcd, request Build, entries []backup.Entry, seen int64, o restore.Options,
) (built Built, err error) {
	ctx, span := progress.Step(ctx, "etcd "+member.Name+": restore")
	defer func() { span.Done(err) }()
	wait := progress.WaitingOn(ctx, "etcd "+member.Name+": restore", "a backup")
	defer wait.Done()
	o.Progress = func(done, total int64) {
		wait.Update(fmt.Sprintf("%s of %s", human.Bytes(done), human.Bytes(total)))
	}
	for _, entry := range entries {
		seen = max(seen, entry.Reaches())
	}
	for _, entry := range entries {
		o.Backup, o.Bump = entry, restore.Bump+uint64(seen-entry.Reaches())
		o.Filters = request.Origin.leftOut(entry)
		result, err := restore.Restore(ctx, d.Blobs, o)
		if errors.Is(err, restore.ErrCorrupt) {
			built.Warnings = append(built.Warnings, fmt.Sprintf("backup %s is corrupt and was passed over: %v", entry.ID, err))
			continue
		}
		if err != nil {
			return built, err
		}
		span.AddBytes(result.Fetched)
		d.Logger.Info("etcd restored", "etcd", member.Name, "backup", entry.ID, "bytes", result.Bytes, "fetch", result.Took.Fetch,
			"deltas", result.Took.Deltas, "rewrite", result.Took.Rewrite, "verify", result.Took.Verify, "sync", result.Took.Sync)
		built.Backup, built.Revision, built.Reached = entry.ID, result.Revision, result.Reached
		built.Warnings = append(built.Warnings, result.Warnings...)
		return built, nil
	}
	return built, ErrNothingToBuild
}

// fromOwn builds the new generation's data next to the old data, then swaps the two. After an interruption, the next call resumes where
// the last one stopped.
func (d *Directory) fromOwn(ctx context.Context, member plan.Etcd, dir string, request Build, o restore.Options) (built Built, err error) {
	next := filepath.Join(dir, fmt.Sprintf("data.next-g%d", request.Marker.Generation))
	o.Dir = next
	_, err = os.Stat(next)
	if errors.Is(err, fs.ErrNotExist) {
		built, err = d.buildNext(ctx, member, dir, request, o)
	}
	if err != nil {
		return built, err
	}
	if _, err := os.Stat(datadir.Data(dir)); err == nil {
		if err := d.SetAside(ctx, member, fmt.Sprintf("generation %d was made of it", request.Marker.Generation)); err != nil {
			return built, err
		}
	}
	if err := datadir.WriteMarker(dir, request.Marker); err != nil {
		return built, err
	}
	if err := os.Rename(next, datadir.Data(dir)); err != nil {
		return built, err
	}
	if err := osfile.Sync(dir); err != nil {
		return built, err
	}
	return built, os.RemoveAll(datadir.Scratch(dir))
}

// buildNext builds the new data from the local data, or from a backup that is ahead of it or was chosen for a rollback.
func (d *Directory) buildNext(ctx context.Context, member plan.Etcd, dir string, request Build, o restore.Options) (Built, error) {
	if _, err := os.Stat(datadir.Data(dir)); errors.Is(err, fs.ErrNotExist) {
		return Built{}, ErrNothingToBuild
	}
	db, err := datadir.Extract(ctx, dir, datadir.Options{})
	if err != nil {
		return Built{}, err
	}
	revision, err := revisionOf(db)
	if err != nil {
		return Built{}, err
	}
	if len(request.Rollback) > 0 {
		built, err := d.fromBackups(ctx, member, request, request.Rollback, revision, o)
		if !errors.Is(err, ErrNothingToBuild) {
			return built, err
		}
		d.Logger.Error("the rollback failed: the cluster continues with its current data", "etcd", member.Name, "why", built.Warnings)
	}
	var warnings []string
	if ahead := reachingBeyond(revision, request.Backups); len(ahead) > 0 {
		d.Logger.Warn("the backup is ahead of the local data", "etcd", member.Name, "backup", ahead[0].ID, "reaches", ahead[0].Reaches(), "here", revision)
		o.Beyond = revision // the listing also counts damaged deltas
		built, err := d.fromBackups(ctx, member, request, ahead, revision, o)
		if !errors.Is(err, ErrNothingToBuild) {
			return built, err
		}
		warnings = built.Warnings
	}
	o.Move = true
	result, err := restore.FromFile(ctx, db, o)
	return Built{Revision: result.Revision, Warnings: append(warnings, result.Warnings...)}, err
}

// reachingBeyond returns the backups that are ahead of revision.
func reachingBeyond(revision int64, all []backup.Entry) []backup.Entry {
	return slices.DeleteFunc(slices.Clone(all), func(e backup.Entry) bool { return e.Reaches() <= revision })
}

func revisionOf(path string) (revision int64, err error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true, Timeout: 10 * time.Second})
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	err = db.View(func(tx *bbolt.Tx) error {
		revision, err = delta.Revision(tx)
		return err
	})
	return revision, err
}
