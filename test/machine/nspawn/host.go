package nspawn

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// cgroupRoot is where the host mounts its cgroups.
const cgroupRoot = "/sys/fs/cgroup"

// CheckContainers returns an error if machines on this host cannot run containers.
func CheckContainers() error { return checkVersion1(cgroupRoot) }

// checkHost returns an error if booting the machine would change cgroups that are not its own.
func (m *Machine) checkHost() error {
	if m.Containers != "" {
		if err := CheckContainers(); err != nil {
			return err
		}
	}
	return checkUnused(m.cgroupDir())
}

// checkVersion1 refuses a host that has only cgroup v2. The directories below top are then the host's own cgroups, not hierarchies.
func checkVersion1(top string) error {
	if _, err := os.Stat(filepath.Join(top, "cgroup.controllers")); err == nil {
		return errors.New("test machines with containers need cgroup v1, and this host has only v2: docs/try.md says how to enable v1")
	}
	return nil
}

// checkUnused refuses a v2 cgroup that has processes, in itself or below. An empty one that an interrupted run left is used again.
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
