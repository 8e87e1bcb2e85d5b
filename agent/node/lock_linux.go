package node

import (
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"syscall"

	"rekindle/agent/host"
	"rekindle/agent/status/reasons"
)

// lockPath is next to status.json, so it disappears on reboot.
const lockPath = "/run/rekindle/agent.lock"

// LockAgent keeps a second agent from running on this node, since the two would undo each other's work. The kernel releases the lock
// however the process exits.
func LockAgent(h *host.Host) (unlock func(), err error) {
	if err := h.MkdirAll(path.Dir(lockPath)); err != nil {
		return nil, err
	}
	real, err := h.Path(lockPath)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Clean(real), os.O_RDWR|os.O_CREATE|syscall.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		err = errors.Join(err, file.Close())
		return nil, reasons.Fail(reasons.ApplyFailed, "run `rekindle status` to see what it is doing",
			fmt.Errorf("another agent is already running on this node: %s: %w", lockPath, err))
	}
	return func() { _ = file.Close() }, nil
}
