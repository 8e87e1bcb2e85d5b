package ownunit

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"rekindle/agent/apply"
	"rekindle/agent/host"
	"rekindle/agent/node"
	"rekindle/agent/plan"
)

const (
	envPath    = "/etc/rekindle/agent.env"
	dropInPath = "/etc/systemd/system/rekindle.service.d/10-more.conf"
)

// machine is a node whose systemd only counts the agent's restarts.
type machine struct {
	Trial

	t        *testing.T
	active   string
	refusal  error
	loaded   Files // at the last reload
	restarts int
	watched  bool // rekindle-revert.service has been started
}

func (m *machine) Reload(context.Context) (err error) {
	m.loaded, err = Read(m.Host)
	return err
}

func (m *machine) Enable(context.Context, string, bool) (bool, error) { return false, nil }

func (m *machine) State(context.Context, string) (apply.UnitState, error) {
	return apply.UnitState{Active: m.active}, nil
}

func (m *machine) Do(_ context.Context, _, name string) error {
	if name == revertUnit {
		m.watched = true
		return nil
	}
	if m.refusal != nil {
		return m.refusal
	}
	m.restarts++
	m.StartedWith = m.loaded
	return nil
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) write(name, text string) {
	m.t.Helper()
	m.must(node.WriteDurably(m.t.Context(), m.Host, name, []byte(text), 0o600))
}

// check wants an error that contains a text, or none for "".
func (m *machine) check(id string, store error, want string) {
	m.t.Helper()
	err := m.Check(m.t.Context(), id, func(context.Context) error { return store })
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		m.t.Fatalf("the check with the %s publication says %v, want %q", id, err, want)
	}
}

func (m *machine) wantImagesFiles(restarts int) {
	m.t.Helper()
	files := m.StartedWith
	if len(files) != 1 || files[envPath] == nil || string(files[envPath].Content) != "A=image\n" || m.restarts != restarts {
		m.t.Errorf("the agent runs with %v after %d restarts, want the image's variables after %d", files.paths(), m.restarts, restarts)
	}
}

// published returns a machine that has applied the publication "new", which replaces the image's variables and adds a drop-in.
func published(t *testing.T, active string) *machine {
	t.Helper()
	m := &machine{t: t, active: active}
	m.Trial = Trial{Host: host.New(t.TempDir()), Units: m}
	m.write(envPath, "A=image\n")
	m.StartedWith, _ = Read(m.Host)

	m.must(m.Begin(t.Context(), "old", "new", []string{envPath, dropInPath}))
	m.write(envPath, "A=published\n")
	m.write(dropInPath, "[Service]\nNice=1\n")
	return m
}

func TestTrialPassesOnceTheNewAgentHasReadTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := published(t, "active")
		m.check("new", nil, "it restarts")
		m.check("new", errors.New("no route"), "cannot read the store: no route")
		m.check("new", nil, "")
		m.check("new", errors.New("a later outage"), "")

		m.must(m.Revert(t.Context(), func() error { return nil }))
		m.must(m.Resume(t.Context(), "old", "new", nil))
		if m.restarts != 1 || !m.watched || m.StartedWith[dropInPath] == nil {
			t.Errorf("%d restarts, watched: %t, with %v; want one that is watched, with the drop-in", m.restarts, m.watched, m.StartedWith.paths())
		}
	})
}

func TestAgentThatDoesNotStartGetsItsFilesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := published(t, "active")
		m.check("new", nil, "it restarts")
		m.must(m.Revert(t.Context(), func() error { return nil }))
		m.wantImagesFiles(2)

		if err := m.Resume(t.Context(), "old", "new", nil); err == nil || !strings.Contains(err.Error(), dropInPath) {
			t.Errorf("the boot of the publication gets %v, want an error that names its files", err)
		}
		m.check("old", nil, "")
		m.must(m.Resume(t.Context(), "old", "new", nil)) // a later trial begins anew
	})
}

// An agent that systemd is stopping may still put the files back, but no longer reload them.
func TestRevertReloadsFilesThatAreBackAlready(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := published(t, "active")
		m.check("new", nil, "it restarts")
		m.must(m.Return(t.Context(), "old"))
		m.must(m.Revert(t.Context(), func() error { return nil }))
		m.wantImagesFiles(2)
	})
}

func TestFailedApplyRestartsNoAgent(t *testing.T) {
	m := published(t, "active")
	m.must(m.Abandon(t.Context(), "new"))
	m.check("new", nil, "")
	m.check("old", nil, "")
	m.wantImagesFiles(0)
}

func TestLaterBootKeepsTheFilesOfAFailedApply(t *testing.T) {
	m := published(t, "active")
	m.must(m.Abandon(t.Context(), "new"))
	m.must(m.Forget("new"))
	m.must(m.Revert(t.Context(), func() error { return nil }))
	if present, _ := Read(m.Host); present[dropInPath] == nil || m.restarts != 0 {
		t.Errorf("the disk has %v after %d restarts, want the drop-in and no restart", present.paths(), m.restarts)
	}
}

func TestLateWayBackRestoresTheImagesFile(t *testing.T) {
	m := published(t, "active")
	m.check("new", nil, "it restarts")
	m.check("new", nil, "")

	m.must(m.Return(t.Context(), "old"))
	m.must(m.Host.Remove(envPath)) // as the apply does with a file that has left the plan
	m.check("old", nil, "it restarts")
	m.check("old", nil, "")
	m.wantImagesFiles(2)
}

func TestWayBackLeadsPastALaterPublication(t *testing.T) {
	m := published(t, "active")
	m.check("new", nil, "it restarts")
	m.check("new", nil, "")
	m.check("later", nil, "")
	if present, _ := Read(m.Host); present[dropInPath] == nil || m.restarts != 1 {
		t.Errorf("the disk has %v after %d restarts, want the drop-in after one", present.paths(), m.restarts)
	}

	m.check("old", nil, "it restarts")
	m.wantImagesFiles(2)
}

func TestBootBeginsTheTrialThatACrashHasSkipped(t *testing.T) {
	m := published(t, "active")
	m.check("old", nil, "")

	m.must(m.Resume(t.Context(), "old", "new", []string{envPath}))
	m.write(envPath, "A=published\n")
	m.check("new", nil, "it restarts")
}

func TestUnitThatSystemdRefuses(t *testing.T) {
	m := published(t, "active")
	m.refusal = errors.New("bad unit file setting")
	if err := m.Check(t.Context(), "new", nil); !errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want ErrRefused", err)
	}
	m.check("old", nil, "")
	m.wantImagesFiles(0)
}

func TestAgentWithoutSystemdIsNotRestarted(t *testing.T) {
	m := published(t, "inactive")
	m.check("new", nil, "")
	m.wantImagesFiles(0)
}

func TestChanged(t *testing.T) {
	was := &plan.Plan{Files: []plan.File{
		{Path: envPath, Content: "A=1"}, {Path: "/etc/rekindle/10-gone.yaml"}, {Path: "/etc/rekindle/20-same.yaml", Content: "{}"},
	}}
	next := &plan.Plan{
		Files: []plan.File{
			{Path: envPath, From: "ssm:/env"}, {Path: "/etc/rekindle/20-same.yaml", Content: "{}"}, {Path: "/etc/rekindle/addons/dns.yaml"},
			{Path: "/etc/rekindle/env"}, {Path: "/etc/systemd/system/rekindle-kms.service"}, {Path: "/etc/systemd/system/rekindle.service"},
		},
		Assets: []plan.Asset{{Path: dropInPath, SHA256: "ab"}},
	}
	want := []string{"/etc/rekindle/10-gone.yaml", envPath, "/etc/systemd/system/rekindle.service", dropInPath}
	if got := Changed(was, next); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
