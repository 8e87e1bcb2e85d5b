package nspawn

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Only the root of cgroup v2 has the file cgroup.controllers. A v1 host has a directory for each hierarchy there: see cgroups(7).
func TestContainersNeedCgroupVersion1(t *testing.T) {
	top := t.TempDir()
	if err := checkVersion1(top); err != nil {
		t.Errorf("a v1 host: %v", err)
	}

	if err := os.WriteFile(filepath.Join(top, "cgroup.controllers"), []byte("cpu memory\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := checkVersion1(top); err == nil || !strings.Contains(err.Error(), "docs/try.md") {
		t.Errorf("a v2 host: got %v, want a refusal with its remedy", err)
	}
}
