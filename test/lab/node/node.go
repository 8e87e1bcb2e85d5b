// Package node runs one lab instance: a directory as its file system, and the real agent as a process. The units that the agent starts are
// also processes. They outlive the agent, as they do under systemd.
package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"rekindle/agent/status"
	"rekindle/agent/status/progress"
)

// Paths of the agent's state files, relative to the root.
const (
	statusPath   = "run/rekindle/status.json"
	timelinePath = "var/lib/rekindle/boot.json"
)

// stopLimit is how long an agent may take to exit after SIGTERM.
const stopLimit = 20 * time.Second

// RuntimeEnv returns the Go runtime's settings for a node's processes. Tests run dozens of mostly idle nodes on a few CPUs, where waking
// threads and collecting small heaps takes much of the time. Benchmarks and the demo keep the defaults, except in `make test-fips`.
func RuntimeEnv() []string {
	if settings := os.Getenv("REKINDLE_AGENT_GODEBUG"); settings != "" {
		return []string{"GODEBUG=" + settings} // units do not inherit it
	}
	if !testing.Testing() {
		return nil
	}
	return []string{"GOMAXPROCS=1", "GOGC=400"}
}

// Options say how an instance starts its agent.
type Options struct {
	ID     string // i-0123456789abcdef0
	Root   string // absolute path of its file system, which must exist
	Log    string // file that the agent's output is appended to
	Binary string // the agent
	Args   []string
	Env    []string // the whole environment except RuntimeEnv and agentVariable; nothing is inherited
}

// Node is one instance. Its methods may be called from any goroutine.
type Node struct {
	Options

	mu      sync.Mutex
	agent   *exec.Cmd // nil: not running
	ended   chan struct{}
	started time.Time // just before the agent's exec
	exit    error
}

// New describes an instance; Start starts its agent.
func New(o Options) *Node { return &Node{Options: o} }

// Start starts the agent.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.agent != nil {
		return fmt.Errorf("node %s: the agent runs already", n.ID)
	}
	log, err := os.OpenFile(n.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("node %s: %w", n.ID, err)
	}
	defer log.Close() // the process has its own copy
	cmd := exec.Command(n.Binary, n.Args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = n.Root, log, log
	cmd.Env = slices.Concat(n.Env, RuntimeEnv(), []string{agentVariable + "=" + n.Root})
	// Use a separate process group, so that Ctrl-C reaches only the lab, which then stops the instances in order.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	n.started = time.Now()
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("node %s: %w", n.ID, err)
	}
	ended := make(chan struct{})
	n.agent, n.ended, n.exit = cmd, ended, nil
	go func() {
		err := cmd.Wait()
		n.mu.Lock()
		n.agent, n.exit = nil, err
		n.mu.Unlock()
		close(ended)
	}()
	return nil
}

// Started returns the time just before the agent's most recent exec.
func (n *Node) Started() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.started
}

// PID returns the agent's PID, or zero if it is not running.
func (n *Node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.agent == nil {
		return 0
	}
	return n.agent.Process.Pid
}

// Stop sends the agent SIGTERM, as systemd does. On timeout it sends SIGKILL and returns an error. The units keep running.
func (n *Node) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopLimit)
	defer cancel()
	err := n.end(ctx, syscall.SIGTERM)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		err = fmt.Errorf("node %s: the agent did not stop: %w", n.ID, err)
		return errors.Join(err, n.end(context.WithoutCancel(ctx), syscall.SIGKILL))
	}
	return err
}

// Kill sends the agent SIGKILL. The units keep running.
func (n *Node) Kill() error { return n.end(context.Background(), syscall.SIGKILL) }

func (n *Node) end(ctx context.Context, signal syscall.Signal) error {
	n.mu.Lock()
	agent, ended := n.agent, n.ended
	n.mu.Unlock()
	if agent == nil {
		return nil
	}
	if err := agent.Process.Signal(signal); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("node %s: %w", n.ID, err)
	}
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Restart stops the agent and starts it again.
func (n *Node) Restart(ctx context.Context) error {
	if err := n.Stop(ctx); err != nil {
		return err
	}
	return n.Start()
}

// Destroy kills all of the instance's processes, like a power loss. It keeps the root directory.
func (n *Node) Destroy() error {
	if err := errors.Join(n.Kill(), killAll(n.Processes)); err != nil {
		return fmt.Errorf("node %s: %w", n.ID, err)
	}
	return nil
}

// Path maps a path on the node to a path on the host.
func (n *Node) Path(path string) string { return filepath.Join(n.Root, path) }

// Status reads the agent's status. It returns fs.ErrNotExist if the agent has not written one yet.
func (n *Node) Status() (*status.Status, error) { return status.Read(n.Path(statusPath)) }

// Timeline reads the timeline of the last boot.
func (n *Node) Timeline() (*progress.Timeline, error) {
	return progress.ReadTimeline(n.Path(timelinePath))
}

// Ready waits until the current agent reports ready or degraded. It returns an error if the agent reports a failure or exits.
func (n *Node) Ready(ctx context.Context) (*status.Status, error) {
	return n.await(ctx, func(s *status.Status) bool { return s.State == status.StateReady || s.State == status.StateDegraded })
}

// AllReady waits until all nodes are ready.
func AllReady(ctx context.Context, nodes []*Node) error {
	errs := make([]error, len(nodes))
	var waits sync.WaitGroup
	for i, n := range nodes {
		waits.Go(func() { _, errs[i] = n.Ready(ctx) })
	}
	waits.Wait()
	return errors.Join(errs...)
}

// IDs returns the nodes' instance IDs.
func IDs(nodes []*Node) []string {
	var all []string
	for _, n := range nodes {
		all = append(all, n.ID)
	}
	return all
}

// Applied is like Ready for a node that cannot register with Kubernetes. It waits until the files are in place and the units run.
func (n *Node) Applied(ctx context.Context) (*status.Status, error) {
	return n.await(ctx, func(s *status.Status) bool { return s.State != status.StateFailed && !s.Apply.At.IsZero() })
}

func (n *Node) await(ctx context.Context, enough func(*status.Status) bool) (*status.Status, error) {
	n.mu.Lock()
	ended := n.ended
	n.mu.Unlock()
	for start := time.Now(); ; {
		s, err := n.Status()
		if err == nil && s.Agent.PID == n.PID() {
			switch {
			case enough(s):
				return s, nil
			case s.State == status.StateFailed:
				return s, fmt.Errorf("node %s: %s: %s (%s)", n.ID, s.Reason, s.Message, s.Hint)
			}
		}
		select {
		case <-ended:
			return s, fmt.Errorf("node %s: the agent ended: %w; see %s", n.ID, n.ending(), n.Log)
		case <-ctx.Done():
			return s, fmt.Errorf("node %s: not ready: %w: %s", n.ID, ctx.Err(), describe(s, err))
		case <-time.After(min(10*time.Millisecond+time.Since(start)/50, 100*time.Millisecond)): // adds 2% to a long wait
		}
	}
}

// ending returns the agent's exit status as an error.
func (n *Node) ending() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.exit == nil {
		return errors.New("exit status 0")
	}
	return n.exit
}

func describe(s *status.Status, err error) string {
	switch {
	case err != nil:
		return err.Error()
	case len(s.Waits) > 0:
		return s.Waits[0].Name + ": " + s.Waits[0].For
	}
	return string(s.State) + " " + s.Message
}
