package facts

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/prometheus/procfs"
	"k8s.io/utils/cpuset"
	"k8s.io/utils/ptr"

	"rekindle/internal/osfile"
)

// System holds the directories that machine facts are read from. The zero value reads the real machine. Simulated instances each have
// their own Root but share the host's kernel.
type System struct {
	Root string // of configuration and software; default "/"
	Proc string // default "/proc"
	Sys  string // default "/sys"
}

func (s System) root(path string) string { return filepath.Join("/", s.Root, path) }

func (s System) proc(path string) string { return filepath.Join(cmp.Or(s.Proc, "/proc"), path) }
func (s System) sys(path string) string  { return filepath.Join(cmp.Or(s.Sys, "/sys"), path) }

// machine reads the facts that need no waiting: kernel, CPUs, memory, disks.
func (s System) machine() (Machine, error) {
	m := Machine{Arch: runtime.GOARCH, CPUs: runtime.NumCPU()}
	var err error
	if m.Hostname, err = os.Hostname(); err != nil {
		return m, fmt.Errorf("machine: %w", err)
	}
	kernel, err := os.ReadFile(s.proc("sys/kernel/osrelease"))
	if err != nil {
		return m, fmt.Errorf("machine: %w", err)
	}
	m.Kernel = strings.TrimSpace(string(kernel))
	proc, err := procfs.NewFS(s.proc(""))
	if err != nil {
		return m, fmt.Errorf("machine: %w", err)
	}
	memory, err := proc.Meminfo()
	if err != nil {
		return m, fmt.Errorf("machine: meminfo: %w", err)
	}
	m.MemoryBytes = int64(ptr.Deref(memory.MemTotalBytes, 0))
	m.Swap = ptr.Deref(memory.SwapTotal, 0) > 0
	if list, err := os.ReadFile(s.sys("devices/system/cpu/online")); err == nil {
		if online, err := cpuset.Parse(strings.TrimSpace(string(list))); err == nil && !online.IsEmpty() {
			m.CPUs = online.Size() // NumCPU is the agent's affinity mask; the kubelet counts what is online
		}
	}
	_, err = os.Stat(s.sys("fs/cgroup/cgroup.controllers"))
	m.CgroupV2 = err == nil
	m.ResolvConf = s.resolvConf()
	m.StorageBytes = s.storage("var/lib/kubelet")
	if m.Disks, err = s.Disks(); err != nil {
		return m, fmt.Errorf("machine: %w", err)
	}
	return m, nil
}

// storage returns the size of the file system that holds path or its nearest existing parent.
func (s System) storage(path string) int64 {
	for ; ; path = filepath.Dir(path) {
		space, err := osfile.SpaceOf(s.root(path))
		if err == nil {
			return space.Total
		}
		if !errors.Is(err, fs.ErrNotExist) || path == "." || path == "/" {
			return 0
		}
	}
}

const resolvedUpstreams = "/run/systemd/resolve/resolv.conf"

// resolvConf returns the node path of the resolver file for pods. systemd-resolved's stub on 127.0.0.53 is unreachable from a pod, and
// CoreDNS would forward to itself. resolved lists the real servers in another file.
func (s System) resolvConf() string {
	const standard = "/etc/resolv.conf"
	data, err := os.ReadFile(s.root(standard))
	if err != nil {
		return ""
	}
	if !onlyLoopback(data) {
		return standard
	}
	if upstreams, err := os.ReadFile(s.root(resolvedUpstreams)); err == nil && !onlyLoopback(upstreams) {
		return resolvedUpstreams
	}
	return standard
}

// onlyLoopback reports whether every nameserver of a resolv.conf is on this machine's loopback.
func onlyLoopback(conf []byte) bool {
	for line := range strings.Lines(string(conf)) {
		fields := strings.Fields(line)
		if len(fields) >= 2 && fields[0] == "nameserver" && !strings.HasPrefix(fields[1], "127.") && fields[1] != "::1" {
			return false
		}
	}
	return true
}
