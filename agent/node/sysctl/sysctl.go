// Package sysctl compares the kernel's settings with the plan, and restores them after a node has gone back from a publication. Removing
// a line from /etc/sysctl.d leaves its value in the kernel until the next boot.
package sysctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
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

// settings are values by key.
type settings map[string]string

// add reads lines in the format of sysctl.d(5).
func (s settings) add(text string) settings {
	for line := range strings.Lines(text) {
		if key, value, ok := strings.Cut(line, "="); ok && !strings.ContainsAny(key, "#;") {
			s[strings.TrimPrefix(strings.TrimSpace(key), "-")] = oneLine(value)
		}
	}
	return s
}

func (s settings) text() (text []byte) {
	for _, key := range slices.Sorted(maps.Keys(s)) {
		text = fmt.Appendf(text, "-%s = %s\n", key, s[key])
	}
	return text
}

func planned(want *plan.Plan) settings {
	all := settings{}
	for _, f := range want.Files {
		if path.Dir(f.Path) == dir {
			all.add(f.Content)
		}
	}
	return all
}

func readSaved(machine *host.Host) (settings, error) {
	data, err := machine.Read(savedPath)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return settings{}.add(string(data)), err
}

// Remember saves the kernel's current value of each setting that a plan is the first to change.
// It also removes the file of an interrupted Restore, which would override the plan.
func Remember(ctx context.Context, machine *host.Host, want *plan.Plan) error {
	if err := machine.Remove(restorePath); err != nil {
		return err
	}
	saved, err := readSaved(machine)
	if err != nil {
		return err
	}

	had := len(saved)
	for key, value := range planned(want) {
		_, known := saved[key]
		now, err := machine.Read(fileOf(key))
		if was := oneLine(string(now)); !known && err == nil && was != value {
			saved[key] = was
		}
	}
	if len(saved) == had {
		return nil
	}
	return node.WriteDurably(ctx, machine, savedPath, saved.text(), 0o600)
}

// fileOf returns a setting's file. If the first separator in a key is a dot, dots and slashes change places (sysctl.d(5)).
func fileOf(key string) string {
	if at := strings.IndexAny(key, "./"); at >= 0 && key[at] == '.' {
		key = strings.NewReplacer(".", "/", "/", ".").Replace(key)
	}
	return path.Join("/proc/sys", path.Clean("/"+key))
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// Restore gives each saved setting the value that a plan has for it, or else the saved one. It leaves that to systemd, because the
// agent's own sandbox cannot write them.
func Restore(ctx context.Context, machine *host.Host, units apply.Units, want *plan.Plan) error {
	saved, err := readSaved(machine)
	wanted, differs := planned(want), false
	for key := range saved {
		if value, has := wanted[key]; has {
			saved[key] = value
		}
		now, _ := machine.Read(fileOf(key)) // systemd ignores a setting that is gone
		differs = differs || oneLine(string(now)) != saved[key]
	}
	if err != nil || !differs {
		return err
	}

	if err := node.WriteDurably(ctx, machine, restorePath, saved.text(), 0o644); err != nil {
		return err
	}
	err = units.Do(ctx, "restart", unit)
	return errors.Join(err, machine.Remove(restorePath))
}
