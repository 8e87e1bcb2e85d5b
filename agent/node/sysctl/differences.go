package sysctl

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/host"
	"rekindle/agent/plan"
)

// roleFile has the role's settings for Kubernetes. A kernel may lack some of them, and a DaemonSet may raise their limits.
const roleFile = "80-kubernetes.conf"

// Differences says, by key, which settings of the planned files the kernel does not have. It reads the files from the disk, so it needs
// only their paths.
func Differences(machine *host.Host, files []plan.File) map[string]string {
	wanted, from, mayLack := settings{}, map[string]string{}, map[string]bool{}
	for _, f := range files { // sorted, as systemd reads them
		if !plan.IsSysctlSource(f.Path) {
			continue
		}
		text, _ := machine.Read(f.Path) // the next resync restores a missing file
		for line := range strings.Lines(string(text)) {
			for key, value := range (settings{}).add(line) {
				file := fileOf(key)
				wanted[file], from[file] = value, path.Base(f.Path)
				mayLack[file] = strings.HasPrefix(strings.TrimSpace(line), "-") || from[file] == roleFile || isOfDevices(file)
			}
		}
	}

	found := map[string]string{}
	for _, file := range slices.Sorted(maps.Keys(wanted)) {
		key := strings.ReplaceAll(strings.TrimPrefix(file, "/proc/sys/"), "/", ".")
		now, err := machine.Read(file)
		switch {
		case errors.Is(err, fs.ErrNotExist) && !mayLack[file] && !machine.Simulated():
			found[key] = fmt.Sprintf("%s sets %s, which this kernel does not have: correct the name, or list its module in `modules`", from[file], key)
		case err == nil && differs(wanted[file], string(now), from[file] == roleFile && isLimit(key)):
			found[key] = fmt.Sprintf("%s is %s, but %s sets %s: read `journalctl -u systemd-sysctl`, and look for a program that changes it",
				key, oneLine(string(now)), from[file], wanted[file])
		}
	}
	return found
}

// isOfDevices reports whether a setting is a pattern, or belongs to a network device, which may come later.
func isOfDevices(file string) bool {
	return strings.ContainsAny(file, "*?[") || strings.Contains(file, "/conf/") || strings.Contains(file, "/neigh/")
}

func isLimit(key string) bool {
	return strings.HasPrefix(key, "fs.inotify.") || strings.Contains(key, ".gc_thresh")
}

// differs compares only what the kernel prints as it was written: numbers, and a single word. It may rewrite lists and masks.
func differs(wanted, now string, mayBeHigher bool) bool {
	want, have := strings.Fields(wanted), strings.Fields(now)
	for i := range min(len(want), len(have)) {
		a, errWant := strconv.ParseInt(want[i], 0, 64)
		b, errHave := strconv.ParseInt(have[i], 0, 64)
		switch {
		case errWant == nil && errHave == nil && (b < a || b > a && !mayBeHigher):
			return true
		case errWant != nil && errHave != nil && len(want) == 1 && !strings.ContainsAny(want[i], ",-") && want[i] != have[i]:
			return true
		}
	}
	return false
}
