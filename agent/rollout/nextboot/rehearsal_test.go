package nextboot

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/rollout/follower"
)

const (
	resolver = "/etc/resolv.conf"                                 // each process reads it
	network  = "/etc/systemd/network/a.network"                   // only a boot of the machine does
	dropIn   = "/etc/systemd/system/rekindle.service.d/10-a.conf" // only systemd does
	script   = "/opt/prepare.sh"                                  // the image's drop-in names it
)

// machine is a node whose store answers unless there is an outage, or a file that has been read says "bad".
type machine struct {
	Rehearsal

	t                 *testing.T
	outage            bool
	bootedWith        string
	unit              apply.UnitState
	refusal           error
	restarts, reboots int
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t}
	m.Rehearsal = Rehearsal{Host: host.New(t.TempDir()), Units: m, Logger: slog.New(slog.DiscardHandler), Load: m.load}
	for _, name := range []string{resolver, network, script} {
		m.must(node.WriteDurably(t.Context(), m.Host, name, []byte("image"), 0o644))
	}
	m.must(node.WriteDurably(t.Context(), m.Host, dropIn, []byte("ExecStartPre="+script), 0o644))

	m.Service = &Service{Manager: m}
	m.Service.StartedWith, _ = m.Definition(t.Context(), "")
	m.must(m.BeforeBoot(t.Context(), ""))
	return m
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) text(name string) string {
	text, _ := m.Host.Read(name)
	return string(text)
}

func (m *machine) load(context.Context, Depth, string) error {
	if m.outage || slices.Contains([]string{m.text(resolver), m.bootedWith, m.Service.StartedWith.Files[dropIn]}, "bad") {
		return errors.New("no route")
	}
	return nil
}

func (m *machine) Reload(context.Context) error                       { return nil }
func (m *machine) Enable(context.Context, string, bool) (bool, error) { return false, nil }

func (m *machine) State(context.Context, string) (apply.UnitState, error) {
	return m.unit, nil
}

func (m *machine) Definition(context.Context, string) (host.Definition, error) {
	return host.Definition{Files: map[string]string{dropIn: m.text(dropIn)}}, nil
}

func (m *machine) Do(ctx context.Context, _, name string) error {
	if name != plan.AgentUnit || m.refusal != nil {
		return m.refusal
	}
	m.restarts++
	m.Service.StartedWith, _ = m.Definition(ctx, name)
	return nil
}

func (m *machine) Reboot(ctx context.Context) error {
	m.reboots++
	m.bootedWith = m.text(network)
	m.Service.StartedWith, _ = m.Definition(ctx, "")
	return os.RemoveAll(m.Host.Root() + "/run")
}

func (m *machine) apply(files map[string]string) {
	m.t.Helper()
	want := new(plan.Plan)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		want.Files = append(want.Files, plan.File{Path: name, Content: files[name]})
	}
	_, err := (&apply.Engine{Host: m.Host, Units: m, Checkpoints: true}).Apply(m.t.Context(), want)
	m.must(err)
}

func (m *machine) turn(files map[string]string) error {
	m.t.Helper()
	m.apply(files)
	return m.Prove(m.t.Context(), Applied{Publication: "new", Expected: true, OnTrial: true, Complete: true})
}

func (m *machine) want(name, text string, restarts, reboots int) {
	m.t.Helper()
	if got := m.text(name); got != text || m.restarts != restarts || m.reboots != reboots {
		m.t.Errorf("%s has %q after %d restarts and %d reboots, want %q after %d and %d", name, got, m.restarts, m.reboots, text, restarts, reboots)
	}
}

func (m *machine) wantFailure(err error, names string, blames bool) {
	m.t.Helper()
	if err == nil || !strings.Contains(err.Error(), names) || errors.Is(err, follower.ErrCutOff) != blames {
		m.t.Errorf("got %v, want an error that names %q, and blames the publication: %t", err, names, blames)
	}
}

func run(t *testing.T, test func(*machine)) {
	synctest.Test(t, func(t *testing.T) { test(newMachine(t)) })
}

func TestFileThatCutsTheNodeOffGoesBackAndIsBlamedTheSecondTime(t *testing.T) {
	run(t, func(m *machine) {
		m.must(m.turn(map[string]string{resolver: "good"}))
		m.wantFailure(m.turn(map[string]string{resolver: "bad"}), resolver, false)
		m.wantFailure(m.turn(map[string]string{resolver: "bad"}), resolver, true)
		m.want(resolver, "good", 0, 0)
	})
}

func TestOutageBlamesNothing(t *testing.T) {
	run(t, func(m *machine) {
		m.outage = true
		for range 3 {
			m.wantFailure(m.turn(map[string]string{resolver: "good"}), "cannot read the store", false)
		}
		m.wantFailure(m.turn(nil), "cannot read the store", false)

		m.apply(map[string]string{resolver: "good"})
		m.must(m.Prove(m.t.Context(), Applied{Complete: true, Returning: true}))
		m.want(resolver, "good", 0, 0)
	})
}

func TestProvedFilesStayInAnOutage(t *testing.T) {
	run(t, func(m *machine) {
		m.must(m.turn(map[string]string{resolver: "good"}))
		m.outage = true
		m.must(m.BeforeBoot(m.t.Context(), "new"))

		m.outage = false
		m.must(m.Reboot(m.t.Context()))
		m.must(m.BeforeBoot(m.t.Context(), "new"))
		m.outage = true
		m.must(m.Reboot(m.t.Context()))
		m.must(m.BeforeBoot(m.t.Context(), "new"))
		m.want(resolver, "good", 0, 2)
	})
}

func TestAgentThatEndsBeforeTheRehearsalGoesBackAtItsStart(t *testing.T) {
	run(t, func(m *machine) {
		m.apply(map[string]string{resolver: "bad"})
		m.must(m.BeforeBoot(m.t.Context(), "new"))
		m.must(m.BeforeBoot(m.t.Context(), "new"))
		m.want(resolver, "image", 1, 0)
	})
}

func TestFilesOfTheUnitAreTriedByARestart(t *testing.T) {
	for _, name := range []string{dropIn, script} {
		run(t, func(m *machine) {
			m.wantFailure(m.turn(map[string]string{name: "good"}), "the agent restarts", false)
			m.must(m.BeforeBoot(m.t.Context(), "new"))
			m.must(m.Watch(m.t.Context(), func() error { return nil }))
			m.must(m.Objection(m.t.Context(), "new"))
			m.must(m.turn(map[string]string{name: "good"}))
			m.want(name, "good", 1, 0)
		})
	}
}

func TestFailedRestartGoesBack(t *testing.T) {
	for _, failure := range []func(*machine) error{
		func(m *machine) error { return m.BeforeBoot(m.t.Context(), "new") },
		func(m *machine) error { return m.Watch(m.t.Context(), func() error { return nil }) }, // the agent does not start
	} {
		run(t, func(m *machine) {
			for _, blames := range []bool{false, true} {
				m.must(m.Objection(m.t.Context(), "new"))
				m.wantFailure(m.turn(map[string]string{dropIn: "bad"}), "the agent restarts", false)
				m.must(failure(m))
				m.must(m.BeforeBoot(m.t.Context(), "new"))
				m.wantFailure(m.Objection(m.t.Context(), "new"), dropIn, blames)
			}
			m.want(dropIn, "ExecStartPre="+script, 4, 0)

			m.must(m.Objection(m.t.Context(), "corrected"))
			m.wantFailure(m.Objection(m.t.Context(), "new"), dropIn, true)
			time.Sleep(objectFor + time.Second)
			m.must(m.Objection(m.t.Context(), "new"))
		})
	}
}

func TestUnitThatSystemdRefusesGoesBack(t *testing.T) {
	run(t, func(m *machine) {
		m.refusal = errors.New("bad unit file setting")
		m.wantFailure(m.turn(map[string]string{dropIn: "bad"}), "bad unit file setting", true)
		m.want(dropIn, "ExecStartPre="+script, 0, 0)
	})
}

func TestMachineThatBootsCutOffRebootsOnceWithoutTheFiles(t *testing.T) {
	for _, failure := range []func(*machine) error{
		func(m *machine) error { return m.BeforeBoot(m.t.Context(), "new") },
		func(m *machine) error { return m.Watch(m.t.Context(), func() error { return nil }) }, // the agent does not start
	} {
		run(t, func(m *machine) {
			m.must(m.turn(map[string]string{network: "bad"}))
			m.must(m.Reboot(m.t.Context()))
			m.must(failure(m))

			m.outage = true
			m.must(m.BeforeBoot(m.t.Context(), "new"))
			m.want(network, "image", 0, 2)
			if why := m.Rebooted(); !strings.Contains(why, network) {
				m.t.Errorf("the reboot's reason is %q, want one that names the file", why)
			}
		})
	}
}

func TestNewContentOfAReferenceRestartsNoAgentAndBlamesNothing(t *testing.T) {
	run(t, func(m *machine) {
		resync := func(files map[string]string) error {
			m.apply(files)
			return m.Prove(m.t.Context(), Applied{Publication: "stable", Expected: true, Complete: true})
		}
		for range convictAfter {
			m.wantFailure(resync(map[string]string{resolver: "bad"}), resolver, false)
		}
		m.must(resync(map[string]string{dropIn: "bad"}))
		m.want(dropIn, "bad", 0, 0)
	})
}

func TestStoreThatRespondsWithErrorsCausesNoReboot(t *testing.T) {
	run(t, func(m *machine) {
		m.must(m.turn(map[string]string{network: "good"}))
		m.must(m.Reboot(m.t.Context()))
		m.Load = func(context.Context, Depth, string) error { return ErrStoreFails }
		m.must(m.BeforeBoot(m.t.Context(), "new"))
		m.want(network, "good", 0, 1)
	})
}

func TestMachineWithADisabledAgentIsLeftAlone(t *testing.T) {
	run(t, func(m *machine) {
		m.must(m.turn(map[string]string{network: "good"}))
		m.unit = apply.UnitState{File: "disabled", Active: "inactive"}
		m.must(m.Reboot(m.t.Context()))
		m.must(m.Watch(m.t.Context(), func() error { return nil }))
		m.want(network, "good", 0, 1)
	})
}

func TestIncompleteApplyRestartsNoAgent(t *testing.T) {
	run(t, func(m *machine) {
		m.apply(map[string]string{dropIn: "bad"})
		m.must(m.Prove(m.t.Context(), Applied{Publication: "new", Expected: true}))
		m.want(dropIn, "bad", 0, 0)

		m.must(m.Watch(m.t.Context(), func() error { return nil })) // a later start still finds it untried
		m.want(dropIn, "ExecStartPre="+script, 1, 0)
	})
}
