package storm

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// diskSize is the size of a disk that is not full. It takes memory only for what is written.
const diskSize = 4 << 30

// Disks gives instances a file system for etcd that can fill up. Without root it gives none. The zero value is ready.
type Disks struct{ mounted sync.Map }

// Mount puts an instance's disk at a directory.
func (d *Disks) Mount(id, dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil || os.Geteuid() != 0 {
		return err
	}
	d.mounted.Store(id, dir)
	return unix.Mount("tmpfs", dir, "tmpfs", 0, fmt.Sprintf("size=%d,mode=0700", diskSize))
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
	return err
}
