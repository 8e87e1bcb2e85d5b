package plan

import (
	"path"
	"slices"
	"strings"
)

// lastSysctls sorts after a hardened image's 99-sysctl.conf, and before the file with which package sysctl restores values.
const lastSysctls = "/etc/sysctl.d/zz-rekindle-planned.conf"

// IsSysctlSource reports whether a planned file gives kernel settings, and does not only repeat them.
func IsSysctlSource(name string) bool {
	return path.Dir(name) == path.Dir(lastSysctls) && path.Ext(name) == ".conf" && name != lastSysctls
}

// sysctlsLast repeats all planned kernel settings in the file that systemd reads last. The image's other settings stay in force, and the
// planned files keep their order among themselves.
func (m *maker) sysctlsLast() {
	text := "# Written by rekindle. It repeats the planned files here, so that the image's files do not override them.\n"
	for _, f := range slices.SortedFunc(slices.Values(m.plan.Files), byPath) {
		if !IsSysctlSource(f.Path) || len(checkSysctls(f.Content)) > 0 { // Check reports the file itself
			continue
		}
		for _, line := range lines(f.Content) {
			if line = strings.TrimSpace(line); line[0] != '#' && line[0] != ';' {
				text += line + "\n"
			}
		}
	}
	m.put("sysctls", File{Path: lastSysctls, Mode: 0o644, Content: text})
}
