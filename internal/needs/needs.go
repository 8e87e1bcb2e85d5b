// Package needs lets a test say what it needs beyond a fresh machine with Go, make, git and gcc.
// `make test` passes -short and leaves such tests to `make test-all`, so it gives the same result
// on every machine and for every user.
package needs

import (
	"os"
	"os/exec"
	"testing"
)

// deferred reports whether this run leaves tests with needs to `make test-all`. `make test-race`
// passes -short only to skip slow tests, and sets the variable.
func deferred() bool { return testing.Short() && os.Getenv("REKINDLE_DEPS") != "installed" }

// Time leaves a test of five seconds or more to the gate, so that `make test` stays quick.
func Time(t testing.TB) {
	t.Helper()
	if deferred() {
		t.Skip("it takes long: make test-all runs it")
	}
}

// Root skips the test under -short, and for other users than root. `make test-all` lists each
// test that it skips.
func Root(t testing.TB) {
	t.Helper()
	if deferred() {
		t.Skip("it needs root: make test-all runs it")
	}
	if os.Geteuid() != 0 {
		t.Skip("it needs root: run make test-all as root")
	}
}

// Programs skips the test under -short. Otherwise the test fails unless all programs are in PATH.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	if deferred() {
		t.Skipf("it needs %q: make test-all runs it", names)
	}

	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			t.Fatalf("%v: run make deps", err)
		}
	}
}
