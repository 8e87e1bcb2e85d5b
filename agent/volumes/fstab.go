package volumes

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"rekindle/agent/facts"
	"rekindle/agent/node"
)

const fstab = "/etc/fstab"

// cloudInitDirs are where cloud-init mounts the instance store by default: upstream, and on Amazon Linux.
var cloudInitDirs = []string{"/mnt", "/media/ephemeral0"}

// dropCloudInitMount comments out cloud-init's default entry for the instance store, once the agent has mounted that disk. The disk is
// blank after a stop and a start, so the entry would leave a failed unit. Every resync checks again, because cloud-init may run late.
func (m *Manager) dropCloudInitMount(ctx context.Context) error {
	disks, err := m.disks()
	at := slices.IndexFunc(disks, func(d facts.Disk) bool { return slices.Contains(d.Mounts, instanceStoreDir) })
	if err != nil || at < 0 {
		return err
	}
	before, err := m.Host.Read(fstab)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var after strings.Builder
	for line := range strings.Lines(string(before)) {
		if device, ok := cloudInitDefault(line); ok && m.sameFile(device, disks[at].Path) {
			after.WriteString("# rekindle uses this disk (volumes.instanceStore): ")
		}
		after.WriteString(line)
	}
	if after.Len() == len(before) {
		return nil
	}
	if err := node.WriteDurably(ctx, m.Host, fstab, []byte(after.String()), 0o644); err != nil {
		return err
	}
	m.Logger.Info("disabled cloud-init's mount of the instance store", "path", fstab)
	return m.Units.Reload(ctx)
}

// cloudInitDefault returns the device of an fstab line that cloud-init wrote for one of its default mount points.
func cloudInitDefault(line string) (device string, ok bool) {
	f := strings.Fields(line)
	if len(f) < 4 || !strings.HasPrefix(f[0], "/dev/") {
		return "", false
	}
	return f[0], slices.Contains(cloudInitDirs, f[1]) && slices.Contains(strings.Split(f[3], ","), "comment=cloudconfig")
}

// sameFile compares two paths after resolving symlinks. Amazon Linux links /dev/sdb to /dev/xvdb.
func (m *Manager) sameFile(a, b string) bool {
	a, errA := m.Host.Path(a)
	b, errB := m.Host.Path(b)
	return errA == nil && errB == nil && a == b
}
