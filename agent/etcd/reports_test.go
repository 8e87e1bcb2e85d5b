package etcd

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"rekindle/agent/plan"
)

// A report or a successor that a power cut undoes would let the member start while the store is away. Only the system calls show that a
// name is durable, so the test runs itself under strace.
func TestNotesSurviveAPowerCut(t *testing.T) {
	const dirEnv = "REKINDLE_TEST_NOTES"
	if dir := os.Getenv(dirEnv); dir != "" {
		if err := (ReportFiles{Dir: dir}).Set(plan.Etcd{Name: "main"}, "lost"); err != nil {
			t.Fatal(err)
		}
		if err := (SuccessorFiles{Dir: dir}).write("main", &Successor{}); err != nil {
			t.Fatal(err)
		}
		return
	}
	if err := exec.CommandContext(t.Context(), "strace", "true").Run(); err != nil {
		t.Skipf("strace: %v", err)
	}

	dir := filepath.Join(t.TempDir(), "notes")
	cmd := exec.CommandContext(t.Context(), "strace", "-f", "-qq", "-y", "-e", "signal=none", "-e", "trace=fsync,/^rename",
		os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), dirEnv+"="+dir)
	calls, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, calls)
	}

	for _, kind := range []string{"reported", "successor"} {
		if !regexp.MustCompile(`rename.*/etcd-main\.` + kind + `".*\n.*fsync\(\d+<.*/notes>`).Match(calls) {
			t.Errorf("etcd-main.%s: want a sync of its directory after the rename, got:\n%s", kind, calls)
		}
	}
}
