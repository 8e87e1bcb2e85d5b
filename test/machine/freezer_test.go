//go:build machine

package machine

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rekindle/test/machine/nspawn"
)

// A machine ends although a container is frozen, as runc leaves it when the machine ends at the wrong moment.
func TestEndWithAFrozenContainer(t *testing.T) {
	if _, err := os.Stat("/sys/fs/cgroup/freezer/cgroup.procs"); err != nil {
		t.Skip("this host has no freezer of cgroup v1")
	}

	for name, end := range map[string]func(*nspawn.Machine, context.Context) error{
		"Kill":     (*nspawn.Machine).Kill,
		"PowerOff": (*nspawn.Machine).PowerOff,
	} {
		t.Run(name, func(t *testing.T) {
			m := blank(t, nspawn.Options{PrivateNetwork: true, Containers: t.TempDir()})
			m.boot()
			m.freezeContainer()

			if err := end(m.Machine, t.Context()); err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(m.Freezer()); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("stat %s: got %v, want the cgroup to be gone", m.Freezer(), err)
			}
		})
	}
}

// freezeContainer starts a process in a nested cgroup of the freezer, and freezes it.
func (m *machine) freezeContainer() {
	m.t.Helper()
	group := filepath.Join(m.Freezer(), "pod", "container")
	if err := os.MkdirAll(group, 0o755); err != nil {
		m.t.Fatal(err)
	}

	m.run("sh", "-c", `mount -o remount,rw,bind /sys/fs/cgroup/freezer &&
		{ setsid sleep infinity >/dev/null 2>&1 & echo $! >/sys/fs/cgroup/freezer/pod/container/cgroup.procs; }`)

	state := filepath.Join(group, "freezer.state")
	if err := os.WriteFile(state, []byte("FROZEN"), 0o644); err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { _ = os.WriteFile(state, []byte("THAWED"), 0o644) }) // a failure leaves no process behind
	m.eventually("the container is frozen", func() bool {
		now, err := os.ReadFile(state)
		return err == nil && strings.TrimSpace(string(now)) == "FROZEN"
	})
}
