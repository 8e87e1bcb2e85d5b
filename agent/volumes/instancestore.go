package volumes

import (
	"context"
	"errors"
	"slices"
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

// instanceStore moves directories to the instance store, if there is one. If pods are already running, it defers to the next boot.
func (m *Manager) instanceStore(ctx context.Context, s Settings) error {
	d := disk.Disk{ID: disk.InstanceStore, FileSystem: "ext4", Path: instanceStoreDir, Dirs: s.InstanceStore}
	_, mounts := units(d)
	active, err := m.countActive(ctx, mounts...)
	if err != nil {
		return err
	}
	if active == len(mounts) {
		return m.finishStart(ctx, d.Path, mounts...)
	}

	if busy, err := m.countActive(ctx, "kubelet.service", "kubepods.slice"); busy > 0 || err != nil {
		return err
	}
	disks, err := m.disks()
	if err == nil {
		d.Device, err = m.ephemeral(ctx, s)
	}
	if err != nil {
		return err
	}
	if disk.Find(disks, d.ID, d.Device) == "" {
		return m.disable(ctx, mounts) // the instance type may have changed
	}
	if containerd, err := m.countActive(ctx, "containerd.service"); err != nil {
		return err
	} else if containerd > 0 { // the plan starts it again
		if err := m.Units.Do(ctx, "stop", "containerd.service"); err != nil {
			return err
		}
	}
	return m.start(ctx, d)
}

// countActive returns how many of the units are active.
func (m *Manager) countActive(ctx context.Context, names ...string) (n int, err error) {
	for _, name := range names {
		state, err := m.Units.State(ctx, name)
		if err != nil {
			return n, err
		}
		if state.Active == "active" {
			n++
		}
	}
	return n, nil
}

// disable disables the mount units, so that no other unit waits for them.
func (m *Manager) disable(ctx context.Context, mounts []string) error {
	changed := false
	for _, name := range slices.Backward(mounts) {
		now, err := m.Units.Enable(ctx, name, false)
		if err != nil {
			return err
		}
		changed = changed || now
	}
	if !changed {
		return nil
	}
	return m.Units.Reload(ctx)
}
