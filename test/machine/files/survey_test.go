//go:build machine

package files

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
	"rekindle/test/machine/region"
	"rekindle/test/storm/drawn"
	"rekindle/test/storm/witness/wait"
)

// survey is what the image has, and what a node does with it that gets no bad file.
type survey struct {
	images     map[string]image // by the file that has the region's CA
	imageFiles []string         // those that the agent may write
	units      []string         // of the agent's package
	opened     []string         // the files that a start of the agent reads or looks for
	changes    tree             // the entries in which the node differs from its image
}

// takeSurvey boots a node with a good publication, traces a restart of its agent, and reboots it.
func (w *world) takeSurvey(ctx context.Context) (s *survey, err error) {
	s = &survey{images: w.images, changes: tree{}}
	plain := s.images[region.Trusted]
	if s.imageFiles, err = drawn.Files(plain.root, "/"); err != nil {
		return nil, err
	}
	units, _ := filepath.Glob(plain.root + "/lib/systemd/system/rekindle*") // the pattern is valid
	for _, unit := range units {
		s.units = append(s.units, filepath.Base(unit))
	}

	c, err := w.newCluster(ctx, "survey", region.Trusted)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	if err := c.begin(ctx); err != nil {
		return nil, err
	}
	if s.opened, err = c.traceStart(ctx); err != nil {
		return nil, err
	}
	if !slices.Contains(s.opened, "/etc/resolv.conf") || !slices.Contains(s.opened, region.Trusted) {
		return nil, fmt.Errorf("the agent's start needs neither the resolver nor the CAs: it opens %v", s.opened)
	}

	if err := errors.Join(c.undergo(ctx, reboot), c.awaitRuns(ctx, 1)); err != nil {
		return nil, err
	}
	booted, err := c.tree()
	for _, name := range booted.changed(plain.tree) {
		s.changes[name] = booted[name]
	}
	return s, err
}

// traceStart restarts the agent under strace, and returns what readPaths finds.
func (c *cluster) traceStart(ctx context.Context) ([]string, error) {
	m, err := c.machine()
	if err != nil {
		return nil, err
	}
	leader, log := strconv.Itoa(m.Leader()), c.dir+".strace"
	strace := exec.CommandContext(ctx, "strace", "-f", "-qq", "-y", "-e", "trace=openat,openat2", "-o", log, "-p", leader)
	strace.Stderr = os.Stderr
	if err := strace.Start(); err != nil {
		return nil, fmt.Errorf("%w: run make deps", err)
	}

	ctx, cancel := context.WithTimeout(ctx, *patience)
	defer cancel()
	err = wait.For(ctx, "strace", func() error {
		state, err := os.ReadFile("/proc/" + leader + "/status")
		if strings.Contains(string(state), "TracerPid:\t0\n") {
			return errors.New("it has not attached")
		}
		return err
	})
	if err == nil {
		_, err = m.Run(ctx, "systemctl", "restart", plan.AgentUnit) // it returns when the node is ready
	}
	err = errors.Join(err, strace.Process.Signal(os.Interrupt))
	_ = strace.Wait() // it ends by that signal

	trace, errRead := os.ReadFile(log)
	return readPaths(string(trace), m), errors.Join(err, errRead)
}

// opening matches a call's directory, path and flags.
var opening = regexp.MustCompile(`openat2?\(\w+(?:<([^>]*)>)?, "([^"]+)", ([^)<\n]*)`)

// readPaths returns the files that a trace opens for reading, and that the agent may write. They need not exist.
func readPaths(trace string, m *region.Machine) []string {
	found := map[string]bool{}
	for _, call := range opening.FindAllStringSubmatch(trace, -1) {
		name, flags := call[2], call[3]
		if !path.IsAbs(name) {
			name = path.Join(call[1], name)
		}

		info, err := os.Lstat(m.Path(name))
		isDir := strings.Contains(flags, "O_DIRECTORY") || err == nil && info.IsDir()
		reads := strings.Contains(flags, "O_RDONLY") && !strings.Contains(flags, "O_PATH")
		if reads && !isDir && apply.MayWrite(name) {
			found[path.Clean(name)] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}
