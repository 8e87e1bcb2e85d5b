package volumes

import (
	"context"
	"errors"
	"strings"

	"rekindle/agent/aws"
	"rekindle/agent/volumes/disk"
)

// instanceStoreDir is the mount point of the instance store.
const instanceStoreDir = "/var/lib/instance-store"

// ephemeral returns the device name of the first instance store disk on instances without NVMe, or "" if there is none.
func ephemeral(ctx context.Context, s Settings) (string, error) {
	name, err := s.Cloud.Meta.Get(ctx, "meta-data/block-device-mapping/ephemeral0")
	if errors.Is(err, aws.ErrNotFound) {
		return "", nil
	}
	return strings.TrimSpace(string(name)), err
}

// instanceStore moves directories to the instance store, if there is one.
func (m *Manager) instanceStore(ctx context.Context, s Settings) error {
	d := disk.Disk{ID: disk.InstanceStore, FileSystem: "ext4", Path: instanceStoreDir, Dirs: s.InstanceStore}
	return m.moveDirs(ctx, d, func(d *disk.Disk) (found bool, err error) {
		disks, err := m.disks()
		if err == nil {
			d.Device, err = m.ephemeral(ctx, s)
		}
		return disk.Find(disks, d.ID, d.Device) != "", err // the instance type may have changed
	})
}
