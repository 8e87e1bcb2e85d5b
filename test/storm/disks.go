package storm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"
)

// diskSize is the size of a disk that is not full. It takes memory only for what is written.
const diskSize = 4 << 30

// Disks gives instances a file system for etcd that can fill up. Without root it gives none. The zero value is ready.
type Disks struct{ mounted, closed sync.Map }

// Mount puts an instance's disk at a directory.
func (d *Disks) Mount(id, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil || os.Geteuid() != 0 {
		return err
	}
	d.mounted.Store(id, dir)
	return unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=0700", diskSize))
}

// sandboxed are directories that rekindle.service keeps the agent from writing to.
var sandboxed = []string{"srv", "home", "mnt"}

// Sandbox makes those directories read-only on a simulated node, which has no systemd to do so.
func (d *Disks) Sandbox(root string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	for _, name := range sandboxed {
		dir := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(dir, 0o755), unix.Mount("tmpfs", dir, "tmpfs", unix.MS_RDONLY, "size=4096")); err != nil {
			return err
		}
		d.closed.Store(dir, true)
	}
	return nil
}

// fill leaves a disk no free block until free is called.
func (d *Disks) fill(id string) (free func(), err error) {
	dir, ok := d.mounted.Load(id)
	if !ok {
		return nil, errLeftOut
	}
	resize := func(bytes int64) error {
		return unix.Mount("tmpfs", dir.(string), "tmpfs", unix.MS_REMOUNT, fmt.Sprint("size=", bytes))
	}

	var now unix.Statfs_t
	if unix.Statfs(dir.(string), &now) != nil || resize(max(int64(now.Blocks-now.Bfree), 1)*now.Bsize) != nil { // it has grown or gone
		return nil, errLeftOut
	}
	return func() { _ = resize(diskSize) }, nil
}

func (d *Disks) unmount(id string) error {
	if dir, ok := d.mounted.LoadAndDelete(id); ok {
		return unix.Unmount(dir.(string), unix.MNT_DETACH)
	}
	return nil
}

// Close removes all disks.
func (d *Disks) Close() (err error) {
	for id := range d.mounted.Range {
		err = errors.Join(err, d.unmount(id.(string)))
	}
	for dir := range d.closed.Range {
		err = errors.Join(err, unix.Unmount(dir.(string), unix.MNT_DETACH))
	}
	return err
}
