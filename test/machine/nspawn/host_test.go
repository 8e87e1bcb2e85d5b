package nspawn

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyMissingControllersAreEnabled(t *testing.T) {
	const all = "cpuset cpu io memory pids\n"
	for has, want := range map[string]string{"cpuset memory\n": "+cpu +pids", all: all} {
		file := filepath.Join(t.TempDir(), "cgroup.subtree_control")
		if err := errors.Join(os.WriteFile(file, []byte(has), 0o644), enableControllers(filepath.Dir(file))); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(file); err != nil || string(got) != want {
			t.Errorf("with %q: got %q, %v, want %q", has, got, err, want)
		}
	}
}
