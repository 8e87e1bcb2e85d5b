package scripts

import (
	"errors"
	"fmt"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"rekindle/test/lab/boots/site"
)

// mount loop-mounts a file and unmounts it when the script ends.
func mount(s script, args []string) error {
	if len(args) != 2 {
		return errors.New("usage: mount FILE DIR")
	}
	dir := s.MkAbs(args[1])
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if out, err := exec.Command("mount", "-o", "loop", s.MkAbs(args[0]), dir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount: %w: %s", err, out)
	}
	s.Defer(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }) // it may be unmounted already
	return nil
}

// terminate terminates an instance in EC2 and kills its processes. Its disk is kept so a script can copy it.
func terminate(s script, args []string) error {
	m, err := s.machine("terminate", args)
	if err != nil {
		return err
	}
	if err := m.Destroy(); err != nil {
		return err
	}
	s.site.Cloud.Terminate(m.ID)
	s.site.Cloud.Settle()
	return nil
}

// unplug kills an instance's processes, as a power failure would. EC2 still reports it as running.
func unplug(s script, args []string) error {
	m, err := s.machine("unplug", args)
	if err != nil {
		return err
	}
	return m.Destroy()
}

// freeze suspends an instance's processes. EC2 still reports it as running.
func freeze(s script, args []string) error {
	m, err := s.machine("freeze", args)
	if err != nil {
		return err
	}
	agent, err := agentOf(m)
	if err != nil {
		return err
	}

	s.Defer(func() { _ = agent.Signal(unix.SIGCONT) }) // a script that has failed waits for its agents to end
	return errors.Join(agent.Signal(unix.SIGSTOP), m.Pause())
}

// thaw lets a frozen instance's units, or its agent, go on.
func thaw(s script, args []string) error {
	if len(args) != 2 || s.machines[args[0]] == nil || args[1] != "units" && args[1] != "agent" {
		return errors.New("usage: thaw NAME units|agent")
	}
	if args[1] == "units" {
		return s.machines[args[0]].Resume()
	}

	agent, err := agentOf(s.machines[args[0]])
	if err != nil {
		return err
	}
	return agent.Signal(unix.SIGCONT)
}

// agentOf returns the agent that the script has started on a machine. The machine knows only its units.
func agentOf(m *site.Machine) (*os.Process, error) {
	now, err := m.Status()
	if err != nil {
		return nil, err
	}
	return os.FindProcess(now.Agent.PID)
}

// crash kills the current instance's processes whose command line contains a text, and waits until they are gone.
func crash(s script, args []string) error {
	if len(args) != 1 || s.current == nil {
		return errors.New("usage: crash TEXT, after instance")
	}
	return s.current.Crash(args[0])
}

func (s script) machine(command string, args []string) (*site.Machine, error) {
	if len(args) != 1 || s.machines[args[0]] == nil {
		return nil, fmt.Errorf("usage: %s NAME, of an instance", command)
	}
	return s.machines[args[0]], nil
}
