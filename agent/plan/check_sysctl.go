package plan

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

var sysctlName = regexp.MustCompile(`^-?[A-Za-z0-9_*-]+([./][A-Za-z0-9_*-]+)+$`)

// checkSysctls validates a sysctl.d(5) file.
func checkSysctls(text string) (errs []error) {
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		name, value, found := strings.Cut(line, "=")
		if name = strings.TrimSpace(name); !found || !sysctlName.MatchString(name) || strings.TrimSpace(value) == "" {
			errs = append(errs, problem(lineAt(i+1), "%q is not a setting: write name = value", line))
		}
	}
	return errs
}

// tunables are the sysctl values that a kubelet with protectKernelDefaults requires in order to start
// (setupKernelTunables in pkg/kubelet/cm/container_manager_linux.go of Kubernetes).
var tunables = map[string]string{
	"vm.overcommit_memory": "1", "vm.panic_on_oom": "0", "kernel.panic": "10", "kernel.panic_on_oops": "1",
	"kernel.keys.root_maxkeys": "1000000", "kernel.keys.root_maxbytes": "25000000",
}

// checkTunables checks the effective values of the plan's files in /etc/sysctl.d. The last file by name wins.
func checkTunables(p *Plan) (errs []error) {
	if !protectsKernelDefaults(p) {
		return nil
	}
	files := slices.DeleteFunc(slices.Clone(p.Files), func(f File) bool { return !IsSysctlSource(f.Path) })
	slices.SortFunc(files, byPath)
	set := map[string]setting{}
	for _, f := range files {
		for line := range strings.Lines(f.Content) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			name = strings.ReplaceAll(strings.TrimPrefix(strings.TrimSpace(name), "-"), "/", ".")
			set[name] = setting{strings.TrimSpace(value), f.Path}
		}
	}
	for _, name := range keys(tunables) {
		if got, ok := set[name]; ok && got.value != tunables[name] {
			errs = append(errs, problem(got.file, "%s = %s: the kubelet requires %s: leave it out, or set kubelet.config.protectKernelDefaults to false",
				name, got.value, tunables[name]))
		}
	}
	return errs
}

type setting struct{ value, file string }

var protectKernelDefaults = regexp.MustCompile(`(?m)^protectKernelDefaults: (true|false)$`)

// protectsKernelDefaults reports whether the kubelet has protectKernelDefaults set. Drop-ins override the main file in name order.
func protectsKernelDefaults(p *Plan) (enabled bool) {
	files := slices.SortedFunc(slices.Values(p.Files), byPath)
	for _, dropIn := range []bool{false, true} {
		for _, f := range files {
			if !strings.Contains(f.Content, "protectKernelDefaults") { // the expression is slow
				continue
			}
			if found := protectKernelDefaults.FindStringSubmatch(f.Content); found != nil && (path.Dir(f.Path) == kubeletDropIns) == dropIn {
				enabled = found[1] == "true"
			}
		}
	}
	return enabled
}
