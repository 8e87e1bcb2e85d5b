// Package sysctl restores kernel settings after a node has gone back from a publication. Removing a line from /etc/sysctl.d leaves its
// value in the kernel until the next boot.
package sysctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

const (
	dir       = "/etc/sysctl.d"
	savedPath = node.StateDir + "/sysctl.before"
	// restorePath sorts last, so its lines override those of the publication that is still on the disk (sysctl.d(5)).
	restorePath = dir + "/zz-rekindle-restore.conf"
	unit        = "systemd-sysctl.service"
)

// Remember saves the kernel's current value of each setting that a plan would change.
func Remember(ctx context.Context, machine *host.Host, want *plan.Plan) error {
	var saved strings.Builder
	for _, f := range want.Files {
		if path.Dir(f.Path) != dir {
			continue
		}
		for line := range strings.Lines(f.Content) {
			key, value, ok := strings.Cut(line, "=")
			key = strings.TrimPrefix(strings.TrimSpace(key), "-")
			now, err := machine.Read(fileOf(key))
			if was := oneLine(string(now)); ok && err == nil && was != oneLine(value) {
				fmt.Fprintf(&saved, "-%s = %s\n", key, was)
			}
		}
	}
	return node.WriteDurably(ctx, machine, savedPath, []byte(saved.String()), 0o600)
}

// fileOf returns a setting's file. If the first separator in a key is a dot, dots and slashes change places (sysctl.d(5)).
func fileOf(key string) string {
	if at := strings.IndexAny(key, "./"); at >= 0 && key[at] == '.' {
		key = strings.NewReplacer(".", "/", "/", ".").Replace(key)
	}
	return path.Join("/proc/sys", path.Clean("/"+key))
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// Restore sets the saved values. It leaves that to systemd, because the agent's own sandbox cannot write them.
func Restore(ctx context.Context, machine *host.Host, units apply.Units) error {
	saved, err := machine.Read(savedPath)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(saved) == 0 {
		return nil
	}
	if err != nil {
		return err
	}

	if err := node.WriteDurably(ctx, machine, restorePath, saved, 0o644); err != nil {
		return err
	}
	err = units.Do(ctx, "restart", unit)
	return errors.Join(err, machine.Remove(restorePath), machine.Remove(savedPath))
}
