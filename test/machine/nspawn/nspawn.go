// Package nspawn boots directories as machines with systemd-nspawn. Each has systemd as PID 1 and its own cgroups, mounts and processes.
// It needs root. A machine's disk is an overlay on a base tree, so only its writes take space, and they survive reboots.
package nspawn

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Options describes a machine. Name, Base and Dir are required.
type Options struct {
	Name           string            // unique on this host while it runs
	Base           string            // read-only base tree; a:b layers a over b
	Dir            string            // existing absolute directory for the disk and the console log
	Files          map[string]string // by path on the machine: put on the disk before the first boot
	PrivateNetwork bool              // use a private loopback interface only, instead of the host's network
	Namespace      string            // path of a network namespace to join; excludes PrivateNetwork
	NetAdmin       bool              // the machine may configure the interfaces of Namespace
	Binds          []string          // HOST:MACHINE, paths to mount
	// Containers, if set, lets the machine run containers. It is a host directory for their file systems, because overlays cannot be nested.
	// See containers.go.
	Containers string
	// Favoured gives a machine with containers more processor time than others when the host has too little.
	Favoured bool
}

// Machine is a systemd-nspawn machine. Only Path, Leader and Run are safe for concurrent use.
type Machine struct {
	Options
	Root    string // its file system, on the host
	Console string // file with the console output of all boots

	spawned *exec.Cmd
	ended   chan struct{} // closed when systemd-nspawn exits
	leader  atomic.Int64  // host PID of its PID 1; 0 when not running
}

// Time limits of a machine.
const (
	bootLimit = 60 * time.Second // until PID 1 answers
	stopLimit = 2 * time.Minute
	lookAgain = 50 * time.Millisecond
)

// New creates the machine's disk.
func New(o Options) (*Machine, error) {
	m := &Machine{Options: o, Root: filepath.Join(o.Dir, "root"), Console: filepath.Join(o.Dir, "console.log")}
	upper, work := filepath.Join(o.Dir, "disk"), filepath.Join(o.Dir, "work")
	for _, dir := range []string{m.Root, upper, work} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, fmt.Errorf("machine %s: %w", o.Name, err)
		}
	}
	layers := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", o.Base, upper, work)
	if err := unix.Mount("overlay", m.Root, "overlay", 0, layers); err != nil {
		return nil, fmt.Errorf("machine %s: mount an overlay of %s: %w", o.Name, o.Base, err)
	}
	for path, text := range o.Files {
		if err := m.Write(path, text); err != nil {
			return nil, errors.Join(err, m.Close())
		}
	}
	return m, nil
}

// Write puts a file on the disk.
func (m *Machine) Write(path, text string) error { return m.Place(path, []byte(text), 0o644) }

// Place is Write with a mode.
func (m *Machine) Place(path string, data []byte, mode fs.FileMode) error {
	path = filepath.Join(m.Root, path)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("machine %s: %w", m.Name, err)
	}
	if err := os.WriteFile(path, data, mode); err != nil {
		return fmt.Errorf("machine %s: %w", m.Name, err)
	}
	return nil
}

// Boot starts the machine and waits until its systemd responds. Units may still be starting.
func (m *Machine) Boot(ctx context.Context) error {
	if err := m.prepareHost(); err != nil {
		return fmt.Errorf("machine %s: %w", m.Name, err)
	}
	console, err := os.OpenFile(m.Console, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("machine %s: %w", m.Name, err)
	}
	defer console.Close() // the process has its own copy
	args := []string{
		"--directory=" + m.Root, "--machine=" + m.Name, "--boot", "--quiet", "--register=no", "--keep-unit",
		"--console=read-only", "--link-journal=no", "--resolv-conf=off", "--timezone=off",
	}
	if m.PrivateNetwork {
		args = append(args, "--private-network")
	}
	if m.Namespace != "" {
		args = append(args, "--network-namespace-path="+m.Namespace)
	}
	for _, bind := range m.Binds {
		args = append(args, "--bind="+bind)
	}
	if m.NetAdmin {
		args = append(args, "--capability=CAP_NET_ADMIN")
	}
	cmd := exec.Command("systemd-nspawn", args...)
	cmd.Env = append(os.Environ(), "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1")
	if m.Containers != "" {
		if cmd, err = m.withContainers(args); err != nil {
			return err
		}
	}
	cmd.Stdout, cmd.Stderr = console, console
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	group, err := m.cgroup()
	if err != nil {
		return err
	}
	defer group.Close()
	cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, int(group.Fd())
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("machine %s: %w", m.Name, err)
	}
	m.spawned, m.ended = cmd, make(chan struct{})
	go func(ended chan<- struct{}) {
		_ = cmd.Wait() // ProcessState has the exit status
		close(ended)
	}(m.ended)
	ctx, cancel := context.WithTimeoutCause(ctx, bootLimit, fmt.Errorf("no PID 1 after %s, see %s", bootLimit, m.Console))
	defer cancel()
	for {
		leader, err := m.first()
		m.leader.Store(int64(leader))
		if err == nil && leader != 0 {
			if _, err = m.Run(ctx, "systemctl", "show", "--property=Version"); err == nil {
				return nil
			}
		}
		select {
		case <-m.ended:
			if cmd.ProcessState.Success() { // the machine has powered off by itself, which Ended reports
				return nil
			}
			m.spawned = nil
			said, _ := os.ReadFile(m.Console)
			return fmt.Errorf("machine %s: systemd-nspawn: %s: %s", m.Name, cmd.ProcessState, said)
		case <-ctx.Done():
			return fmt.Errorf("machine %s: %w: %w", m.Name, context.Cause(ctx), err)
		case <-time.After(lookAgain):
		}
	}
}

func (m *Machine) cgroupDir() string { return filepath.Join(UnifiedRoot(), "machine-"+m.Name) }

// ungroup removes the cgroups that the machine left behind below root, children first.
func (m *Machine) ungroup(root string) error {
	name := "machine-" + m.Name
	tops, err := filepath.Glob(filepath.Join(root, "*", name)) // systemd-nspawn mirrors them in the hierarchy of systemd
	errs := []error{err}
	for _, top := range append(tops, filepath.Join(root, name)) {
		if _, err := os.Stat(top); errors.Is(err, fs.ErrNotExist) {
			continue // never made, or removed by another path: systemd links cpu and cpuacct to one hierarchy
		}
		var dirs []string
		errs = append(errs, filepath.WalkDir(top, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				dirs = append(dirs, path)
			}
			return err
		}))
		for _, dir := range slices.Backward(dirs) {
			errs = append(errs, os.Remove(dir))
		}
	}
	return errors.Join(errs...)
}

// cgroup creates a cgroup for the machine, because its systemd treats the cgroup it starts in as the root.
func (m *Machine) cgroup() (*os.File, error) {
	dir := m.cgroupDir()
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("machine %s: %w (cgroup version 2 is needed)", m.Name, err)
	}
	return os.Open(dir)
}

// first finds the machine's PID 1, the child of nspawn that leads a PID namespace. It returns 0 if there is none yet.
func (m *Machine) first() (int, error) {
	pid := strconv.Itoa(m.spawned.Process.Pid)
	children, err := os.ReadFile(filepath.Join("/proc", pid, "task", pid, "children"))
	if err != nil {
		return 0, err
	}
	for _, child := range strings.Fields(string(children)) {
		status, err := os.ReadFile(filepath.Join("/proc", child, "status"))
		if err != nil {
			continue // it exited
		}
		for line := range strings.Lines(string(status)) {
			if all, ok := strings.CutPrefix(line, "NSpid:"); ok && strings.HasSuffix(strings.TrimSpace(all), "\t1") {
				return strconv.Atoi(child)
			}
		}
	}
	return 0, nil
}

// Path returns the host path for a path in the running machine. Unlike Root, it includes the machine's mounts.
func (m *Machine) Path(path string) string {
	return filepath.Join("/proc", strconv.Itoa(m.Leader()), "root", path)
}

// Leader returns the host PID of the machine's PID 1, or 0 if there is none.
func (m *Machine) Leader() int { return int(m.leader.Load()) }

// Run runs a command on the machine and returns what it printed, without the last line break.
func (m *Machine) Run(ctx context.Context, command ...string) (string, error) {
	args := []string{"--target", strconv.Itoa(m.Leader()), "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", "--root", "--wdns=/", "--"}
	cmd := exec.CommandContext(ctx, "nsenter", append(args, command...)...)
	cmd.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG=C.UTF-8", "DEBIAN_FRONTEND=noninteractive"}
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	text := strings.TrimRight(out.String(), "\n")
	if err != nil {
		return text, fmt.Errorf("machine %s: %s: %w: %s", m.Name, strings.Join(command, " "), err, text)
	}
	return text, nil
}

// PowerOff shuts the machine down cleanly. A machine that has no PID 1 yet is killed.
func (m *Machine) PowerOff(ctx context.Context) error {
	if m.spawned == nil {
		return nil
	}
	if m.Leader() == 0 || m.hasEnded() { // a signal for PID 0 would go to our own process group
		return m.Kill(ctx)
	}
	if err := syscall.Kill(m.Leader(), syscall.Signal(34+4)); err != nil { // systemd(1): poweroff
		return fmt.Errorf("machine %s: %w", m.Name, err)
	}
	return m.gone(ctx)
}

// Kill cuts the machine's power.
func (m *Machine) Kill(ctx context.Context) error {
	if m.spawned == nil {
		return nil
	}
	if m.hasEnded() { // its PIDs may belong to others by now
		return m.gone(ctx)
	}

	pid := m.Leader()
	if pid == 0 {
		pid = m.spawned.Process.Pid
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("machine %s: %w", m.Name, err)
	}
	m.doom()
	return m.gone(ctx)
}

// hasEnded reports whether systemd-nspawn has exited.
func (m *Machine) hasEnded() bool {
	select {
	case <-m.ended:
		return true
	default:
		return false
	}
}

func (m *Machine) gone(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopLimit)
	defer cancel()
	for {
		m.thaw()
		reap()
		select {
		case <-m.ended:
			m.spawned = nil
			m.leader.Store(0)
			return m.ungroup(cgroupRoot)
		case <-ctx.Done():
			return fmt.Errorf("machine %s does not end: %w", m.Name, ctx.Err())
		case <-time.After(lookAgain):
		}
	}
}

// reap reaps commands that Run abandoned. They exit inside the machine after their parent on the host is gone. If nothing reaps them, the
// machine's PID 1 waits for them forever (pid_namespaces(7)).
func reap() {
	children, err := filepath.Glob("/proc/[0-9]*/status")
	if err != nil {
		return
	}
	for _, path := range children {
		status, err := os.ReadFile(path)
		if err != nil {
			continue // it exited
		}
		_, pids, _ := strings.Cut(string(status), "\nNSpid:")
		pids, _, _ = strings.Cut(pids, "\n")
		if len(strings.Fields(pids)) < 2 {
			continue // in our own PID namespace
		}
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path))); err == nil {
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil) // it may not be our child, or may still run
		}
	}
}

// Close kills the machine and unmounts its disk. The upper layer is kept.
func (m *Machine) Close() error {
	err := m.Kill(context.Background())
	if unmount := unix.Unmount(m.Root, 0); unmount != nil {
		err = errors.Join(err, fmt.Errorf("machine %s: unmount: %w", m.Name, unmount))
	}
	return err
}
