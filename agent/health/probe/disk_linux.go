package probe

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"

	"rekindle/agent/node"
)

// The minimum free space for a usable filesystem. The kubelet evicts pods much earlier.
const (
	minFreeBytes  = 100 << 20
	minFreeInodes = 1000
)

// probePath is written to test that the disk accepts writes.
const probePath = node.StateDir + "/health.probe"

// forEachDataDir calls each for every existing directory that the node writes to.
func (m *Machine) forEachDataDir(each func(dir string, s unix.Statfs_t) error) error {
	dirs := []string{node.StateDir, "/var/lib/kubelet", "/var/lib/containerd"}
	for _, member := range m.Want.Etcd {
		dirs = append(dirs, member.DataDir)
	}
	for _, dir := range dirs {
		real, err := m.Host.Path(dir)
		if err != nil {
			return err
		}
		var s unix.Statfs_t
		err = unix.Statfs(real, &s)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = each(dir, s)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
	}
	return nil
}

// disk reports a filesystem that is not writable. The kernel remounts a filesystem read-only after errors.
func (m *Machine) disk(context.Context) error {
	err := m.forEachDataDir(func(_ string, s unix.Statfs_t) error {
		if s.Flags&unix.ST_RDONLY != 0 {
			return errors.New("the file system is read-only")
		}
		return nil
	})
	if err != nil {
		return err
	}
	return m.writeProbe()
}

// writeProbe writes and flushes a file. It ignores a full disk, which diskSpace reports.
func (m *Machine) writeProbe() (err error) {
	real, err := m.Host.Path(probePath)
	if err != nil {
		return err
	}
	if _, err := os.Stat(path.Dir(real)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s is missing", ErrUnknown, node.StateDir)
	}
	f, err := os.OpenFile(real, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err == nil {
		_, err = f.WriteString(time.Now().UTC().Format(time.RFC3339Nano) + "\n")
		if err == nil {
			err = f.Sync()
		}
		err = errors.Join(err, f.Close())
	}
	switch {
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return nil
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w: %w; run it as root", ErrUnknown, err)
	}
	return err
}

func (m *Machine) diskSpace(context.Context) error {
	return m.forEachDataDir(func(_ string, s unix.Statfs_t) error { return full(s) })
}

func full(s unix.Statfs_t) error {
	switch {
	case s.Bavail*uint64(s.Bsize) < minFreeBytes: //nolint:gosec // a block's size is positive
		return fmt.Errorf("less than %d MiB are free", minFreeBytes>>20)
	case s.Files > 0 && s.Ffree < minFreeInodes: // btrfs reports no inodes
		return fmt.Errorf("fewer than %d inodes are free", minFreeInodes)
	}
	return nil
}
