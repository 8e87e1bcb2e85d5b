package volumes

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd/datadir"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/volumes/disk"
)

// Manager keeps the volumes of one node mounted.
type Manager struct {
	*node.Base
	disks     func() ([]facts.Disk, error)
	ephemeral func(context.Context, Settings) (string, error)
	sizes     map[string]int64 // disk size by mount point, as of the last file system resize
}

// New returns the Manager for this node's volumes. A node simulated in a directory has no disks, since the host's do not belong to it.
func New(b *node.Base) *Manager {
	m := &Manager{Base: b, disks: func() ([]facts.Disk, error) { return nil, nil }, ephemeral: ephemeral, sizes: map[string]int64{}}
	if !b.Host.Simulated() {
		m.disks = facts.System{}.Disks
	}
	return m
}

// Mount returns when all of the node's volumes are mounted. Callers must not start units or decide about etcd's data before then: an
// empty directory would look like a lost member, and etcd would rejoin or be restored although its data is on the volume.
// Only the volume of events may be missing: see mayStayUnmounted.
func (m *Manager) Mount(ctx context.Context, s Settings) error {
	var unused, missing []string
	for _, v := range eventsLast(s.EBS) {
		if !node.NeedsVolume(s.Want, v) {
			continue
		}
		used, err := m.mountEBS(ctx, s, v)
		if err != nil && m.mayStayUnmounted(v) && ctx.Err() == nil {
			missing = append(missing, "volume of "+v.Path+": "+err.Error())
			continue
		}
		if err != nil {
			return fmt.Errorf("volume of %s: %w", v.Path, err)
		}
		if used {
			unused = append(unused, v.Path+" has data on the root volume, and keeps using it")
		}
	}
	m.Recorder.SetWarnings(reasons.VolumeMissing, "", missing...)
	m.Recorder.SetWarnings(reasons.VolumeUnused, "", unused...)
	for _, v := range s.Attached {
		if err := m.attached(ctx, s, v); err != nil {
			return fmt.Errorf("volume of %s: %w", v.Path, err)
		}
	}
	if len(s.InstanceStore) == 0 {
		return nil
	}
	if err := m.instanceStore(ctx, s); err != nil {
		return fmt.Errorf("instance store: %w", err)
	}
	if err := m.dropCloudInitMount(ctx); err != nil { // the node works without this
		m.Logger.Warn("cannot disable cloud-init's mount of the instance store", "path", fstab, "error", err)
	}
	return nil
}

func (m *Manager) mountEBS(ctx context.Context, s Settings, v config.EBSVolume) (used bool, err error) {
	state, err := m.Units.State(ctx, mountUnit(v.Path))
	if err != nil {
		return false, err
	}
	if state.Active == "active" {
		if err := m.finishStart(ctx, v.Path, mountUnit(v.Path)); err != nil {
			return false, err
		}
		return false, m.grow(ctx, s, v.Path)
	}
	if used, err = m.markUnmounted(ctx, v.Path); used || err != nil {
		return used, err
	}
	ctx, span := progress.Step(ctx, "volume "+v.Path)
	defer func() { span.Done(err) }()
	attaching, cancel := context.WithTimeout(ctx, patienceFor(v))
	defer cancel()
	d, err := m.attach(attaching, s, v)
	if err != nil {
		return false, err
	}
	return false, m.start(ctx, d)
}

// markUnmounted writes a marker file to show that the volume is not mounted. If dir already holds data, it returns used instead: the
// directory stays on the root volume, because mounting would hide its data.
func (m *Manager) markUnmounted(ctx context.Context, dir string) (used bool, err error) {
	names, err := m.Host.List(dir)
	if err != nil || slices.Contains(names, datadir.NotMounted) {
		return false, err
	}
	if len(names) > 0 {
		return true, nil
	}
	return false, node.WriteDurably(ctx, m.Host, path.Join(dir, datadir.NotMounted), []byte("A volume belongs here: see `rekindle status`.\n"), 0o644)
}

// prepareTimeout bounds formatting a disk and copying directories to it. First reads from a new EBS root volume are slow.
const prepareTimeout = 20 * time.Minute

// start prepares a disk and mounts it now and at every boot.
func (m *Manager) start(ctx context.Context, d disk.Disk) error {
	ctx, cancel := context.WithTimeout(ctx, prepareTimeout)
	defer cancel()
	files, mounts := units(d)
	if err := m.Host.MkdirAll(unitDir); err != nil {
		return err
	}
	if _, err := m.Host.Write(ctx, files...); err != nil {
		return err
	}
	if err := m.Units.Reload(ctx); err != nil {
		return err
	}
	for _, name := range append([]string{serviceUnit(d.Path)}, mounts...) { // the service goes first for its more specific error
		if err := m.Units.Do(ctx, "start", name); err != nil {
			return reasons.Fail(reasons.VolumeUnusable, "", fmt.Errorf("%s: %w", d.ID, err))
		}
	}
	entries, trees := []string{d.Path}, []string(nil)
	if len(d.Dirs) == 0 { // copies keep their labels
		trees = entries
	}
	if err := m.Host.Relabel(ctx, entries, trees); err != nil {
		m.Logger.Warn("the volume may lack SELinux's labels", "path", d.Path, "error", err)
	}
	m.Logger.Info("volume mounted", "volume", d.ID, "path", d.Path)
	for _, name := range mounts {
		if _, err := m.Units.Enable(ctx, name, true); err != nil {
			return err
		}
	}
	return nil
}

// finishStart enables the units of a mounted disk, in case start was interrupted. It ignores disks that the agent did not mount.
func (m *Manager) finishStart(ctx context.Context, path string, mounts ...string) error {
	service, err := m.Units.State(ctx, serviceUnit(path))
	if err != nil || service.Load == "not-found" {
		return err
	}

	for _, name := range mounts {
		state, err := m.Units.State(ctx, name)
		if err == nil && state.File == "disabled" {
			_, err = m.Units.Enable(ctx, name, true)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// grow expands the file system of a mounted disk, once per disk size. It ignores disks that the agent did not mount.
func (m *Manager) grow(ctx context.Context, s Settings, path string) error {
	at := slices.IndexFunc(s.Disks, func(d facts.Disk) bool { return slices.Contains(d.Mounts, path) })
	service, err := m.Units.State(ctx, serviceUnit(path))
	if err != nil || at < 0 || service.Load == "not-found" || m.sizes[path] == s.Disks[at].Bytes {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.UnitTimeout)
	defer cancel()
	if err := m.Units.Do(ctx, "start", serviceUnit(path)); err != nil {
		m.Logger.Warn("cannot grow the file system", "path", path, "error", err) // still usable at its old size
		return nil
	}
	m.sizes[path] = s.Disks[at].Bytes
	return nil
}
