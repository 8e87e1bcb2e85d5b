package volumes

import (
	"context"
	"slices"

	"rekindle/agent/volumes/disk"
)

// moveDirs moves directories to a disk. If pods are already running, it defers to the next boot. locate completes the disk's
// description, and reports whether the instance has that disk.
func (m *Manager) moveDirs(ctx context.Context, d disk.Disk, locate func(*disk.Disk) (bool, error)) error {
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

	found, err := locate(&d)
	if err != nil {
		return err
	}
	if !found {
		return m.disable(ctx, mounts)
	}

	containerd, err := m.countActive(ctx, "containerd.service")
	if err == nil && containerd > 0 { // the plan starts it again
		err = m.Units.Do(ctx, "stop", "containerd.service")
	}
	if err != nil {
		return err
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
