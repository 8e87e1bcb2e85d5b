package fakesystemd

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"rekindle/agent/host"
)

// launch holds the environment and output file shared by a job's processes.
type launch struct {
	env map[string]string
	out *os.File
}

// logPath returns the file that captures the unit's output.
func (s *service) logPath() string { return "/var/log/units/" + s.name + ".log" }

// prepare sets up the unit's environment, directories and log file. The caller closes out.
func (s *service) prepare(d *definition) (*launch, error) {
	h := s.runner.host
	env, err := d.environ(h, s.runner.env)
	if err != nil {
		return nil, err
	}
	dirs := []string{path.Dir(s.logPath())}
	for _, name := range d.list("Service.RuntimeDirectory") {
		dirs = append(dirs, path.Join("/run", name))
	}
	for _, dir := range dirs {
		if err := h.MkdirAll(dir); err != nil {
			return nil, err
		}
	}
	real, err := h.Path(s.logPath())
	if err != nil {
		return nil, err
	}
	out, err := os.OpenFile(real, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
	if err != nil {
		return nil, host.Explain(s.logPath(), err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if info, err := out.Stat(); err == nil {
		s.logStart = info.Size()
	}
	if s.main != nil {
		env["MAINPID"] = strconv.Itoa(s.main.pid)
	}
	return &launch{env, out}, nil
}

// searchPath is where processes look for programs, below the root.
const searchPath = ":/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// environ returns systemd's default environment, the agent's settings for the Go runtime, and the unit's variables.
func (d *definition) environ(h *host.Host, extra map[string]string) (map[string]string, error) {
	env := map[string]string{
		"PATH": strings.ReplaceAll(searchPath, ":", ":"+h.Root())[1:], "LANG": "C.UTF-8", "HOME": h.Root() + "/root", "USER": "root", "LOGNAME": "root",
		host.RootEnv: h.Root(),
	}
	for _, name := range []string{"GOMAXPROCS", "GOGC"} {
		if value, ok := os.LookupEnv(name); ok {
			env[name] = value
		}
	}
	maps.Copy(env, extra)
	settings := slices.Clone(d.settings["Service.Environment"])
	for _, file := range d.settings["Service.EnvironmentFile"] {
		file, optional := strings.CutPrefix(file, "-")
		data, err := h.Read(file)
		if err != nil && !(optional && errors.Is(err, fs.ErrNotExist)) {
			return nil, fmt.Errorf("EnvironmentFile=%w", err)
		}
		for line := range strings.Lines(string(data)) {
			if !strings.HasPrefix(line, "#") {
				settings = append(settings, line)
			}
		}
	}
	for _, line := range settings {
		assignments, err := splitWords(line)
		if err != nil {
			return nil, fmt.Errorf("environment: %w", err)
		}
		for _, a := range assignments {
			name, value, ok := strings.Cut(a, "=")
			if !ok {
				return nil, fmt.Errorf("environment: %s: not NAME=value, with quotes around a value that has spaces", line)
			}
			env[name] = value
		}
	}
	return env, nil
}

// spawn starts a process in its own session, so that it outlives the agent. The program is resolved only below the root, because a
// simulated node must never run the real host's modprobe. If keepChildren is set, the process's children outlive it.
func (r *Runner) spawn(c command, l *launch, keepChildren bool) (*process, error) {
	argv, err := c.expand(l.env)
	if err != nil {
		return nil, err
	}
	name := argv[0]
	if argv[0], err = r.host.Path(name); err != nil {
		return nil, err
	}
	for i, arg := range argv[1:] {
		argv[i+1] = rebaseArg(r.host, arg)
	}
	fd := -1
	cmd := exec.Cmd{Path: argv[0], Args: argv, Dir: r.host.Root(), Stdout: l.out, Stderr: l.out, SysProcAttr: &syscall.SysProcAttr{Setsid: true, PidFD: &fd}}
	for name, value := range l.env {
		cmd.Env = append(cmd.Env, name+"="+value)
	}
	if err := cmd.Start(); err != nil {
		return nil, host.Explain(name, err)
	}
	p := &process{pid: cmd.Process.Pid, keepChildren: keepChildren, done: make(chan struct{})}
	_ = cmd.Process.Release() // it is watched through its descriptor from here on
	if fd < 0 {
		return nil, errors.New("the kernel has no process descriptors (Linux 5.4 is needed)")
	}
	if p.ticks, err = startTicks(p.pid); err != nil {
		p.ticks = 0 // it has already exited and been reaped
	}
	return p, r.watch(p, fd)
}

// rooted matches "/etc/x", "--config=/etc/x" and "unix:///run/x.sock".
var rooted = regexp.MustCompile(`^([^/=]*=)?(unix://)?(/.*)$`)

// rebaseArg prefixes the path in an argument with the root, if the path or its parent directory exists there.
func rebaseArg(h *host.Host, arg string) string {
	found := rooted.FindStringSubmatch(arg)
	if found == nil || !h.Simulated() {
		return arg
	}
	real, err := h.Path(found[3])
	if err != nil {
		return arg
	}
	if _, err := os.Lstat(real); err != nil {
		dir := filepath.Dir(real)
		if _, err := os.Lstat(dir); err != nil || dir == h.Root() {
			return arg
		}
	}
	return found[1] + found[2] + real
}
