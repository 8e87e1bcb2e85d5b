// Package apart runs tests in separate processes. A process can host only one S3 server, and only a whole process can run in another
// network namespace.
package apart

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"
)

// variable is the environment variable that passes Run's value to the child process.
const variable = "REKINDLE_TEST_APART"

// Here reports whether Run started this process.
func Here() bool { return os.Getenv(variable) != "" }

// Given returns the value that Run passed to this process, or false if Run did not start it.
func Given[T any](t *testing.T) (given T, ok bool) {
	t.Helper()
	text := os.Getenv(variable)
	if text == "" {
		return given, false
	}
	if err := json.Unmarshal([]byte(text), &given); err != nil {
		t.Fatal(err)
	}
	return given, true
}

// shown matches the output lines to log for a passing test: its subtests, measurements and skips.
var shown = regexp.MustCompile(`(?m)^ +(?:\w+\.go:\d+: (measured: .*|skipped: .*)|(--- (?:PASS|SKIP): .*))$`)

// Run reruns the calling test in a child process. It fails if the child fails or exceeds limit by a minute. change can modify the command
// before it starts.
func Run[T any](t *testing.T, given T, limit time.Duration, change func(*exec.Cmd)) {
	t.Helper()
	text, err := json.Marshal(given)
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	ctx, cancel := context.WithTimeout(t.Context(), limit+time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run", exactly(t.Name()), "-test.v", "-test.timeout", (limit + 30*time.Second).String())
	cmd.Env = append(os.Environ(), variable+"="+string(text))
	cmd.Stdout, cmd.Stderr = &out, &out
	if change != nil {
		change(cmd)
	}
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	if !strings.Contains(out.String(), "--- PASS: "+t.Name()) && !strings.Contains(out.String(), "--- SKIP: "+t.Name()) {
		t.Fatalf("the other process did not run this test:\n%s", &out)
	}
	for _, line := range shown.FindAllStringSubmatch(out.String(), -1) {
		t.Log(line[1] + line[2])
	}
}

// exactly returns a pattern that matches only the named test or subtest.
func exactly(name string) string {
	parts := strings.Split(name, "/")
	for i, part := range parts {
		parts[i] = "^" + regexp.QuoteMeta(part) + "$"
	}
	return strings.Join(parts, "/")
}
