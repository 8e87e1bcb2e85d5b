// Package disk prepares a disk for mounting. It formats a disk only if it is provably blank. It runs as root in a separate unit, because
// the agent's unit may not access devices.
package disk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"rekindle/agent/facts"
	"rekindle/internal/sleep"
)

// InstanceStore is the ID of the instance store disk.
const InstanceStore = "instance-store"

// LinkDir holds a symlink to each prepared disk, named by ID. Mount units use these, because device names change between boots.
const LinkDir = "/run/rekindle/volumes"

// Disk describes a disk to prepare and mount.
type Disk struct {
	ID         string // of the EBS volume, or InstanceStore
	Device     string // its name in EC2, /dev/sdf, for instances that do not show the volume's id
	FileSystem string // ext4 or xfs, used if the disk is blank
	Path       string // where it is mounted
	// Dirs are directories of the root volume that move to this disk. Each is mounted over the original.
	Dirs []string
}

// Timing of the wait for the device. The agent starts the unit only once the device exists, but after a reboot systemd does not check.
const (
	deviceTimeout = time.Minute
	pollInterval  = time.Second
)

// Prepare returns when the disk can be mounted. If it is mounted already, the file system grows to the disk's size.
func (d Disk) Prepare(ctx context.Context) error {
	device, err := d.find(ctx)
	if err != nil {
		return err
	}
	if mounted(device, d.Path) {
		return grow(ctx, device, d.Path)
	}
	if err := ensureFileSystem(ctx, device, d.FileSystem); err != nil {
		return fmt.Errorf("%s (%s): %w", device, d.ID, err)
	}
	if err := copyDirs(ctx, device, d.Dirs); err != nil {
		return err
	}
	if err := os.MkdirAll(LinkDir, 0o755); err != nil {
		return err
	}
	link := filepath.Join(LinkDir, d.ID)
	if err := os.Remove(link); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return os.Symlink(device, link)
}

// find waits for the device.
func (d Disk) find(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, deviceTimeout, fmt.Errorf("%s: no such disk is attached to this instance: see `lsblk -o NAME,SERIAL`", d.ID))
	defer cancel()
	for {
		disks, err := facts.System{Root: "/"}.Disks()
		if err != nil {
			return "", err
		}
		if device := Find(disks, d.ID, d.Device); device != "" {
			return device, nil
		}
		if err := sleep.For(ctx, pollInterval); err != nil {
			return "", err
		}
	}
}

// instanceStoreModel is the NVMe model of instance store disks.
const instanceStoreModel = "Amazon EC2 NVMe Instance Storage"

// Find returns the device path of a disk, or "" if it is absent. Nitro instances expose EBS volume IDs, and their device names are
// arbitrary. On other instances most kernels rename /dev/sdf to /dev/xvdf.
func Find(disks []facts.Disk, id, device string) string {
	nitro := false
	for _, d := range disks {
		if d.VolumeID == id || id == InstanceStore && d.Model == instanceStoreModel {
			return d.Path
		}
		nitro = nitro || d.VolumeID != ""
	}
	letters := strings.TrimPrefix(strings.TrimPrefix(filepath.Base(device), "xvd"), "sd")
	for _, d := range disks {
		if !nitro && letters != "" && (d.Name == "xvd"+letters || d.Name == "sd"+letters) {
			return d.Path
		}
	}
	return ""
}

// mounted reports whether the device is mounted at path.
func mounted(device, path string) bool {
	var at, of unix.Stat_t
	return unix.Stat(path, &at) == nil && unix.Stat(device, &of) == nil && at.Dev == of.Rdev
}

// grow expands the file system to fill its device. It is a no-op if the file system already does.
func grow(ctx context.Context, device, path string) error {
	kind, err := probe(ctx, device)
	if err != nil {
		return err
	}
	if kind == "xfs" {
		_, err = run(ctx, "xfs_growfs", path)
	} else {
		_, err = run(ctx, "resize2fs", device)
	}
	return err
}

// run runs a program and returns its output. An error includes the output.
func run(ctx context.Context, name string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	switch output := strings.TrimSpace(string(out)); {
	case errors.Is(err, exec.ErrNotFound):
		return "", fmt.Errorf("%s is not installed: add its package to the image (util-linux, e2fsprogs, xfsprogs)", name)
	case err != nil:
		return output, fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, strings.ReplaceAll(output, "\n", "; "))
	default:
		return output, nil
	}
}
