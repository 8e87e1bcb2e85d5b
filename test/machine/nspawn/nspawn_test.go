package nspawn

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// A boot can give up before PID 1 exists. Ending the machine then ends systemd-nspawn, and signals no other process.
func TestEndBeforePID1(t *testing.T) {
	for name, end := range map[string]func(*Machine, context.Context) error{
		"Kill":     (*Machine).Kill,
		"PowerOff": (*Machine).PowerOff,
	} {
		t.Run(name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "sleep", "infinity")
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			m := &Machine{Options: Options{Name: "before-pid-1"}, spawned: cmd, ended: make(chan struct{})}
			go func() {
				_ = cmd.Wait() // ProcessState has the exit status
				close(m.ended)
			}()

			if err := end(m, t.Context()); err != nil {
				t.Fatal(err)
			}
			if got := cmd.ProcessState.String(); got != "signal: killed" {
				t.Errorf("the process ended with %q, want it killed", got)
			}
		})
	}
}

// systemd mounts some v1 controllers together, and links each one's name to that hierarchy.
func TestUngroupWithLinkedHierarchies(t *testing.T) {
	root := t.TempDir()
	for _, dir := range []string{"cpu,cpuacct/machine-a/pod", "memory/machine-a", "memory/machine-b", "machine-a"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, link := range []string{"cpu", "cpuacct"} {
		if err := os.Symlink("cpu,cpuacct", filepath.Join(root, link)); err != nil {
			t.Fatal(err)
		}
	}

	m := &Machine{Options: Options{Name: "a"}}
	if err := m.ungroup(root); err != nil {
		t.Fatal(err)
	}

	for dir, want := range map[string]bool{"cpu/machine-a": false, "memory/machine-a": false, "machine-a": false, "memory/machine-b": true} {
		if _, err := os.Stat(filepath.Join(root, dir)); (err == nil) != want {
			t.Errorf("stat %s: got %v, want it to exist: %t", dir, err, want)
		}
	}
}
