package plan

import (
	"path"
	"slices"
	"strings"

	"rekindle/roles"
)

// lastSysctls sorts after a hardened image's 99-sysctl.conf, and before the file with which package sysctl restores values.
const lastSysctls = "/etc/sysctl.d/zz-rekindle-planned.conf"

// IsSysctlSource reports whether a planned file gives kernel settings, and does not only repeat them.
func IsSysctlSource(name string) bool {
	return path.Dir(name) == path.Dir(lastSysctls) && path.Ext(name) == ".conf" && name != lastSysctls
}

// sysctlsLast repeats the settings of the built-in files in the file that systemd reads last. It leaves out what a later file of the
// operator's overrides. Such a file is not repeated, so that a node can take it back by deleting it.
func (m *maker) sysctlsLast() {
	last := m.find(lastSysctls)
	if last < 0 || slices.ContainsFunc(m.plan.Files, mayOverrideUnseen) {
		return
	}

	settings := map[string]string{}
	for _, f := range slices.SortedFunc(slices.Values(m.plan.Files), byPath) {
		if !IsSysctlSource(f.Path) {
			continue
		}
		for _, line := range lines(f.Content) {
			name, _, _ := strings.Cut(line, "=")
			name = strings.TrimSpace(name)
			if !sysctlName.MatchString(name) || len(checkSysctls(line)) > 0 { // a comment, or a mistake that Check reports
				continue
			}

			key := strings.ReplaceAll(strings.TrimPrefix(name, "-"), "/", ".")
			delete(settings, key)
			if roles.BuiltinHas(f.Path) {
				settings[key] = strings.TrimSpace(line)
			}
		}
	}

	for _, key := range keys(settings) {
		m.plan.Files[last].Content += settings[key] + "\n"
	}
}

// mayOverrideUnseen reports whether a file of the operator's may override built-in settings that the plan cannot name. The operator's file
// must win, so nothing is repeated after it.
func mayOverrideUnseen(f File) bool {
	return f.Path == "/etc/sysctl.conf" || IsSysctlSource(f.Path) && f.From != "" && path.Base(f.Path) >= "80"
}
