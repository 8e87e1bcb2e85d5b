package nspawn

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// cgroupRoot is where the host mounts its cgroups.
const cgroupRoot = "/sys/fs/cgroup"

// controllers are those that a kubelet insists on.
var controllers = []string{"cpu", "cpuset", "memory", "pids"}

// OnlyVersion2 reports whether the host has only cgroup v2. The directories below cgroupRoot are then its cgroups, and no hierarchies.
func OnlyVersion2() bool {
	_, err := os.Stat(filepath.Join(cgroupRoot, "cgroup.controllers"))
	return err == nil
}

// UnifiedRoot returns the root of the host's v2 hierarchy.
func UnifiedRoot() string {
	if OnlyVersion2() {
		return cgroupRoot
	}
	return filepath.Join(cgroupRoot, "unified")
}

// AllowContainers makes the controllers that containers need available to machines. On cgroup v1 they always are.
func AllowContainers() error {
	if !OnlyVersion2() {
		return nil
	}
	if err := enableControllers(cgroupRoot); err != nil || os.Getpid() != 1 {
		return err
	}

	// systemd-nspawn passes on only the controllers of PID 1's cgroup, which it takes for the root. In a run's PID namespace that is this
	// process, and a login's or a service's cgroup lacks some.
	return os.WriteFile(filepath.Join(cgroupRoot, "cgroup.procs"), []byte("0"), 0o644)
}

// enableControllers enables those that a v2 cgroup's children lack. That sets no limit on any of them.
func enableControllers(dir string) error {
	file := filepath.Join(dir, "cgroup.subtree_control")
	enabled, err := os.ReadFile(file)
	if err != nil {
		return err
	}

	missing := slices.DeleteFunc(slices.Clone(controllers), func(name string) bool { return slices.Contains(strings.Fields(string(enabled)), name) })
	if len(missing) == 0 {
		return nil
	}
	if err := os.WriteFile(file, []byte("+"+strings.Join(missing, " +")), 0o644); err != nil {
		return fmt.Errorf("machines need the cgroup controllers %s: %w: run this as root, and not in a container", strings.Join(missing, ", "), err)
	}
	return nil
}

// prepareHost makes room for the machine's cgroups. Those of an interrupted run would take no process, because they have children.
func (m *Machine) prepareHost() error {
	if m.Containers != "" {
		if err := AllowContainers(); err != nil {
			return err
		}
	}
	if err := checkUnused(m.cgroupDir()); err != nil {
		return err
	}
	return m.ungroup(cgroupRoot)
}

// checkUnused refuses a v2 cgroup that has processes, in itself or below.
func checkUnused(dir string) error {
	events, err := os.ReadFile(filepath.Join(dir, "cgroup.events"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if strings.Contains(string(events), "populated 1") {
		return fmt.Errorf("a machine of this name already runs: end its test or cluster, or run: echo 1 >%s", filepath.Join(dir, "cgroup.kill"))
	}
	return nil
}
