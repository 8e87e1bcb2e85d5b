package nextboot

import (
	"context"
	"os"
	"path"
	"slices"

	"rekindle/agent/node"
	"rekindle/internal/osfile"
)

const (
	// rebootPath records why the machine has rebooted without published files.
	rebootPath = node.StateDir + "/went-back.txt"
	etcdDir    = "/var/lib/etcd"
)

func (r *Rehearsal) noteReboot(ctx context.Context, why string) {
	if err := node.WriteDurably(ctx, r.Host, rebootPath, []byte(why), 0o600); err != nil {
		r.Logger.Warn("cannot save why this machine reboots", "error", err)
	}
}

// Rebooted returns why the machine has rebooted without published files, or "".
func (r *Rehearsal) Rebooted() string {
	why, _ := r.Host.Read(rebootPath) // most machines have no such file
	return string(why)
}

// ForgetReboot removes that record. The agent calls it when the node has a later publication, or cannot read the store without
// those files either.
func (r *Rehearsal) ForgetReboot() error { return r.Host.Remove(rebootPath) }

// hasMountedData reports whether the machine's boot has mounted a file system for etcd. A published file may have caused the
// mount, and a boot without that file would take the data for lost.
func (r *Rehearsal) hasMountedData() bool {
	own, known := r.deviceOf(node.StateDir)
	members, _ := r.Host.List(etcdDir) // a minion has none

	return known && slices.ContainsFunc(append(members, "."), func(name string) bool {
		device, exists := r.deviceOf(path.Join(etcdDir, name))
		return exists && device != own
	})
}

func (r *Rehearsal) deviceOf(p string) (device uint64, exists bool) {
	real, err := r.Host.Path(p)
	if err != nil {
		return 0, false
	}
	info, err := os.Stat(real)
	if err != nil {
		return 0, false
	}
	return osfile.IdentityOf(info).Device, true
}
