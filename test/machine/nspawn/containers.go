package nspawn

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// A kubelet and its containers need more from a machine than a plain service does:
//
//   - cgroup controllers. A cgroup v1 host binds them to its v1 hierarchies, so the machine gets a cgroup in each. On v2 its one cgroup has them all;
//   - sysctls under /proc/sys, which systemd-nspawn otherwise makes read-only;
//   - all capabilities and the system calls that runc makes.
const systemCalls = "@keyring @memlock bpf perf_event_open"

// ContainersUnit is a unit that the image must enable to run containers. It remounts the v1 controllers, which systemd-nspawn mounts
// read-only, and provides /dev/kmsg for the kubelet.
const ContainersUnit = `[Unit]
Description=Control groups for containers
DefaultDependencies=no
Before=sysinit.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'for group in /sys/fs/cgroup/*/; do ! mountpoint -q "$group" || mount -o remount,rw,bind "$group"; done; ln -sf console /dev/kmsg; mount --make-rshared /'

[Install]
WantedBy=sysinit.target
`

// withContainers returns the command that boots the machine. The command first joins the machine's v1 cgroups, because a process cannot be
// started directly in one.
func (m *Machine) withContainers(args []string) (*exec.Cmd, error) {
	for _, dir := range m.hierarchies() {
		if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, fmt.Errorf("machine %s: %w", m.Name, err)
		}
		if err := m.favour(dir); err != nil {
			return nil, fmt.Errorf("machine %s: %w", m.Name, err)
		}
		if filepath.Base(filepath.Dir(dir)) != "cpuset" {
			continue
		}
		for _, file := range []string{"cpuset.cpus", "cpuset.mems"} { // these start empty, which lets nothing run
			data, err := os.ReadFile(filepath.Join(filepath.Dir(dir), file))
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, file), data, 0o644)
			}
			if err != nil {
				return nil, fmt.Errorf("machine %s: %w", m.Name, err)
			}
		}
	}
	if err := os.MkdirAll(m.Containers, 0o711); err != nil {
		return nil, fmt.Errorf("machine %s: %w", m.Name, err)
	}
	args = append(args, "--capability=all", "--system-call-filter="+systemCalls, "--bind="+m.Containers+":/var/lib/containerd")
	enter := "for group in " + strings.Join(m.hierarchies(), " ") + `; do echo 0 >"$group/cgroup.procs" || exit; done; ` + launcher()
	cmd := exec.Command("sh", append([]string{"-c", enter, "sh"}, args...)...)
	cmd.Env = append(os.Environ(), fmt.Sprint("SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=", OnlyVersion2()), "SYSTEMD_NSPAWN_API_VFS_WRITABLE=1")
	return cmd, nil
}

// favouredWeights has four times the default weight of a cgroup, by its file in v1 and in v2.
var favouredWeights = map[string]string{"cpu.shares": "4096", "cpu.weight": "400"}

// favour raises the weight of a favoured machine's cgroup, if that has the processor's controller.
func (m *Machine) favour(dir string) error {
	for name, weight := range favouredWeights {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil && m.Favoured {
			return os.WriteFile(filepath.Join(dir, name), []byte(weight), 0o644)
		}
	}
	return nil
}

// launcher returns the shell command that becomes systemd-nspawn.
//
// Tests run hundreds of Go programs on a few CPUs. Their short timers and wake-ups can take so much time that etcd starves. So a machine's
// timers may fire 2 ms late, and a thread that wakes does not preempt another: see PR_SET_TIMERSLACK(2const) and sched(7). All its
// processes inherit both settings. Benchmarks keep the defaults.
func launcher() string {
	if !testing.Testing() {
		return `exec systemd-nspawn "$@"`
	}
	return `echo 2000000 >/proc/self/timerslack_ns && exec chrt --batch 0 systemd-nspawn "$@"`
}

// hierarchies returns the machine's cgroup in each hierarchy that has controllers.
func (m *Machine) hierarchies() (dirs []string) {
	if OnlyVersion2() {
		return []string{m.cgroupDir()}
	}
	all, _ := filepath.Glob("/sys/fs/cgroup/*/cgroup.procs") // the pattern is valid
	for _, procs := range all {
		if top := filepath.Dir(procs); filepath.Base(top) != "unified" {
			dirs = append(dirs, filepath.Join(top, "machine-"+m.Name))
		}
	}
	return dirs
}
