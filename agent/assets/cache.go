package assets

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
)

// cache is the directory that stores verified objects, named by their sha256:
//
//	objects/<sha256>         an object, complete and verified
//	objects/<sha256>.stamp   the object's inode metadata at the time it was verified
//	objects/<sha256>.part    a partial download, locked by its writer
//	manifests/<sha256>       a manifest that Open has accepted, with its signature
//	manifest.last            the newest of them
//	lock                     held shared while fetching, exclusively while pruning
//
// Several processes may use one cache at a time.
type cache struct {
	dir    string
	boot   string // the kernel's id of this boot
	opened time.Time
}

func openCache(dir string) (*cache, error) {
	if err := os.MkdirAll(filepath.Join(dir, "objects"), 0o755); err != nil {
		return nil, fmt.Errorf("cache: %w", err)
	}
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return nil, fmt.Errorf("cache: %w", err)
	}
	return &cache{dir, strings.TrimSpace(string(boot)), time.Now()}, nil
}

// name returns the object's name in the cache. An object of an unverified prefix has no digest, so its name is derived from its path,
// size and ETag.
func (o Object) name() string {
	if o.SHA256 != "" {
		return o.SHA256
	}
	return "unverified-" + sha256Of(fmt.Appendf(nil, "%s\x00%d\x00%s", o.Path, o.Size, o.ETag))
}

func (c *cache) file(o Object) string { return filepath.Join(c.dir, "objects", o.name()) }

// has reports whether the object is cached and unmodified since it was verified. It checks only the stamp, so a warm boot hashes
// nothing. An unsynced object is valid only during the boot that wrote it.
func (c *cache) has(o Object) bool {
	valid, boot := c.checkStamp(o)
	return valid && (boot == "" || boot == c.boot)
}

// unsynced reports whether the object is cached but could still be lost in a crash.
func (c *cache) unsynced(o Object) bool {
	valid, boot := c.checkStamp(o)
	return valid && boot != "" && boot == c.boot
}

// checkStamp reports whether the object still matches its stamp. If boot is not empty, the stamp is valid only during that boot.
func (c *cache) checkStamp(o Object) (valid bool, boot string) {
	now, err := stamp(c.file(o))
	if err != nil {
		return false, ""
	}
	data, err := os.ReadFile(c.file(o) + ".stamp")
	if err != nil {
		return false, ""
	}
	then, boot, _ := strings.Cut(strings.TrimSpace(string(data)), " boot=")
	return sameContent(then, now), boot
}

// writeStamp records that the object was verified in its current state, and whether it was synced to disk.
func (c *cache) writeStamp(o Object, synced bool) error {
	now, err := stamp(c.file(o))
	if err != nil {
		return err
	}
	if !synced {
		now += " boot=" + c.boot
	}
	// The stamp itself is not synced: losing it in a crash only means hashing the object again.
	return progress.Replace(c.file(o)+".stamp", []byte(now+"\n"))
}

// stamp returns the file metadata that changes with the content. It includes the ctime, which copying or restoring cannot preserve.
func stamp(path string) (string, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	id := osfile.IdentityOf(info)
	return fmt.Sprintf("1 size=%d mtime=%d inode=%d links=%d ctime=%d", info.Size(), info.ModTime().UnixNano(), id.Inode, id.Links, id.Changed), nil
}

// sameContent reports whether two stamps describe the same content. It ignores the ctime if the link count changed too: an image builder
// may add a hard link, which changes both but not the content.
func sameContent(then, now string) bool {
	if then == now {
		return true
	}
	file, change, _ := strings.Cut(then, " links=")
	fileNow, changeNow, _ := strings.Cut(now, " links=")
	links, _, _ := strings.Cut(change, " ")
	linksNow, _, _ := strings.Cut(changeNow, " ")
	return file == fileNow && links != linksNow
}

// syncObject flushes an unsynced object to disk.
func (c *cache) syncObject(o Object) error {
	err := osfile.Sync(c.file(o))
	if err == nil {
		err = osfile.Sync(filepath.Dir(c.file(o)))
	}
	if err == nil {
		err = c.writeStamp(o, true)
	}
	return diskError(c, o, err)
}

// lock takes the cache's lock, shared or exclusive, waiting for it until ctx ends.
func (c *cache) lock(ctx context.Context, how osfile.LockMode) (unlock func(), err error) {
	f, err := os.OpenFile(filepath.Join(c.dir, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, fmt.Errorf("cache: %w", err)
	}
	if !tryLock(f, how) {
		defer progress.Waiting(ctx, "assets: cache lock", "another process to finish with "+c.dir)()
		for !tryLock(f, how) {
			if err := sleep.For(ctx, 100*time.Millisecond); err != nil {
				return nil, errors.Join(fmt.Errorf("cache: %s is locked by another process: %w", c.dir, err), f.Close())
			}
		}
	}
	return func() { f.Close() }, nil
}

func tryLock(f *os.File, how osfile.LockMode) bool { return osfile.TryLock(f, how) == nil }

// sweep removes temporary files left by killed processes, that is, those written before this process opened the cache.
func (c *cache) sweep() error {
	entries, err := os.ReadDir(c.dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		info, err := entry.Info()
		if err != nil || !strings.HasPrefix(entry.Name(), tempPrefix) || !info.ModTime().Before(c.opened) {
			continue
		}
		if err := os.Remove(filepath.Join(c.dir, entry.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// tempPrefix is the name prefix of temporary files.
const tempPrefix = "."
