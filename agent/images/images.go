package images

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/host"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
)

// Dir is the directory that holds the archives.
const Dir = plan.ImagesDir

// importTimeout is the deadline for one archive: unpacking writes several GiB.
const importTimeout = 30 * time.Minute

// Archive is an image archive on the node's disk, in `docker save` or OCI layout format, plain or compressed.
type Archive struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"` // of the file
}

// Importer manages one node's images. Its methods must not be called concurrently.
type Importer struct {
	Host   *host.Host
	Run    Ctr
	Logger *slog.Logger // nil: nothing is logged

	mu     sync.Mutex // guards state shared by parallel imports
	record record
}

// Result lists what a call changed.
type Result struct {
	Imported []string // paths of archives
	Pinned   []string // images that were present but not pinned
	Removed  []string // images that the store no longer has
}

// ImportRequired imports only what the node needs to start: the archives that contain one of the named images, and those whose contents
// are unknown until imported. It writes pull records for all images, because the kubelet is about to start.
func (im *Importer) ImportRequired(ctx context.Context, archives []Archive, names []string) (Result, error) {
	unlock, err := im.lock(ctx)
	if err != nil {
		return Result{}, err
	}
	defer unlock()

	done, _, err := im.importMissing(ctx, archives, func(a Archive) bool { return im.containsAny(a, names) })
	if err != nil {
		return done, err
	}
	return done, im.writePullRecords(ctx, archives)
}

// Import imports every archive that has a missing image, and pins unpinned images. If there is nothing to do, it costs one containerd
// query.
func (im *Importer) Import(ctx context.Context, archives []Archive) (Result, error) {
	done, _, err := im.importMissing(ctx, archives, func(Archive) bool { return true })
	if err != nil {
		return done, err
	}
	_, err = im.ids(ctx, archives) // record the IDs now, so that a boot finds them
	return done, err
}

// Sync is like Import, but also removes images that the store no longer has and writes the kubelet's pull records. It does nothing if
// archives is empty, so that a lost list does not remove any images.
func (im *Importer) Sync(ctx context.Context, archives []Archive) (Result, error) {
	if len(archives) == 0 {
		return Result{}, nil
	}
	unlock, err := im.lock(ctx)
	if err != nil {
		return Result{}, err
	}
	defer unlock()

	done, present, err := im.importMissing(ctx, archives, func(Archive) bool { return true })
	if err != nil {
		return done, err
	}
	if done.Removed, err = im.removeObsolete(ctx, archives, present); err != nil {
		return done, err
	}
	return done, im.writePullRecords(ctx, archives)
}

func (im *Importer) importMissing(ctx context.Context, archives []Archive, wanted func(Archive) bool) (done Result, present []image, err error) {
	if im.record, err = readRecord(im.Host); err != nil {
		return done, nil, err
	}
	if present, err = im.Run.list(ctx); err != nil {
		return done, nil, err
	}
	missing := slices.DeleteFunc(slices.Clone(archives), func(a Archive) bool { return im.complete(a, present) || !wanted(a) })
	if len(missing) > 0 {
		if done.Imported, err = im.importAll(ctx, missing, archives); err != nil {
			return done, nil, err
		}
		if present, err = im.Run.list(ctx); err != nil {
			return done, nil, err
		}
	}
	done.Pinned, err = im.pin(ctx, archives, present)
	return done, present, err
}

// complete reports whether all images imported from an archive are still present.
func (im *Importer) complete(a Archive, present []image) bool {
	entry, known := im.record.Archives[a.SHA256]
	return known && !entry.Partial && !slices.ContainsFunc(entry.Images, func(name string) bool { return find(present, name) == nil })
}

// importAll imports archives in parallel, one per CPU, largest first. One archive's failure does not stop the others. They may
// share names with the archives inUse.
func (im *Importer) importAll(ctx context.Context, archives, inUse []Archive) (imported []string, err error) {
	size := func(a Archive) int64 {
		is, err := im.Host.Stat(a.Path)
		if err != nil {
			return 0 // the import will report the error
		}
		return is.Stamp.Size
	}
	slices.SortStableFunc(archives, func(a, b Archive) int { return cmp.Compare(size(b), size(a)) })
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	errs := make([]error, len(archives))
	for i, a := range archives {
		group.Go(func() error {
			names, err := im.importOne(ctx, a)
			if err != nil {
				errs[i] = fmt.Errorf("image archive %s: %w", a.Path, err)
				return nil
			}
			im.mu.Lock()
			defer im.mu.Unlock()
			imported = append(imported, a.Path)
			im.record.add(a, names, inUse)
			return im.record.write(ctx, im.Host)
		})
	}
	err = group.Wait()
	slices.Sort(imported)
	return imported, errors.Join(append(errs, err)...)
}

func (im *Importer) importOne(ctx context.Context, a Archive) (names []string, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, importTimeout, fmt.Errorf("not imported within %s", importTimeout))
	defer cancel()
	defer progress.Waiting(ctx, "images: "+a.Path, "containerd to import it")()
	start := time.Now()
	real, err := im.Host.Path(a.Path)
	if err != nil {
		return nil, err
	}
	if names, err = im.Run.load(ctx, a, real); err != nil {
		return nil, err
	}
	im.log("imported", "archive", a.Path, "images", names, "seconds", time.Since(start).Round(time.Millisecond).Seconds())
	return names, nil
}

// pin restores the pinned label on images that lost it, because a pull replaces the labels.
func (im *Importer) pin(ctx context.Context, archives []Archive, present []image) (pinned []string, err error) {
	for _, name := range im.record.images(archives) {
		if i := find(present, name); i != nil && !i.pinned {
			if err := im.Run.pin(ctx, name); err != nil {
				return pinned, err
			}
			im.log("pinned", "image", name)
			pinned = append(pinned, name)
		}
	}
	return pinned, nil
}

// removeObsolete removes the images of archives that the store no longer has, except additional ones and those in use.
func (im *Importer) removeObsolete(ctx context.Context, archives []Archive, present []image) (removed []string, err error) {
	archives = slices.Concat(archives, im.record.additionalBeside(archives))
	var gone []string // digests of archives
	for sum := range im.record.Archives {
		if !slices.ContainsFunc(archives, func(a Archive) bool { return a.SHA256 == sum }) {
			gone = append(gone, sum)
		}
	}
	if len(gone) == 0 {
		return nil, nil
	}
	used, err := im.Run.imagesInUse(ctx)
	if err != nil {
		return nil, err
	}
	keep := im.record.images(archives)
	for _, name := range used { // a container refers to only one of its image's names
		if i := find(present, name); i != nil {
			for _, other := range present {
				if other.digest == i.digest {
					keep = append(keep, other.name)
				}
			}
		}
	}
	slices.Sort(gone)
	for _, sum := range gone {
		rest := contents{Path: im.record.Archives[sum].Path}
		var names []string
		for _, name := range im.record.Archives[sum].Images {
			switch i := find(present, name); {
			case i == nil || slices.Contains(im.record.images(archives), name):
			case slices.Contains(keep, name):
				rest.Images = append(rest.Images, name)
			default:
				names = append(names, name)
			}
		}
		if err := im.Run.remove(ctx, withAliases(names, present, keep)); err != nil {
			return removed, err
		}
		removed = append(removed, names...)
		rest.Partial = im.record.Archives[sum].Partial || len(rest.Images) < len(im.record.Archives[sum].Images)
		if im.record.Archives[sum] = rest; len(rest.Images) == 0 {
			delete(im.record.Archives, sum)
		}
	}
	if len(removed) > 0 {
		im.log("removed images that the store no longer has", "images", removed)
	}
	return removed, im.record.write(ctx, im.Host)
}

// withAliases adds the CRI plugin's aliases for the same images. A remaining alias would keep the layers on disk.
func withAliases(names []string, present []image, keep []string) []string {
	all := slices.Clone(names)
	for _, name := range names {
		digest := find(present, name).digest
		same := slices.DeleteFunc(slices.Clone(present), func(i image) bool { return i.digest != digest })
		if slices.ContainsFunc(same, func(i image) bool { return slices.Contains(keep, i.name) }) {
			continue
		}
		for _, i := range same {
			if i.managed && !slices.Contains(all, i.name) && i.alias() {
				all = append(all, i.name)
			}
		}
	}
	return all
}

func (im *Importer) log(text string, args ...any) {
	if im.Logger != nil {
		im.Logger.Info(text, args...)
	}
}
