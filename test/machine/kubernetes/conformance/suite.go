package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// suite is one run of Kubernetes' end-to-end tests.
type suite struct {
	programs   string // the directory with ginkgo, e2e.test and kubectl
	kubeconfig string
	out        string
	procs      int
	seed       int64
	focus      string
	budget     time.Duration // 0 runs all tests, up to allLimit
}

// allLimit is the timeout for a full run, in case it hangs.
const allLimit = 6 * time.Hour

// stopLimit is how long tests may clean up after SIGTERM.
const stopLimit = time.Minute

// arguments returns ginkgo's arguments, then "--" and the test binary's. The seed sets the order, and the sample is whatever fits in the
// budget. Failed tests are retried once, because some time out on a small machine that runs eight at a time.
func (s suite) arguments() []string {
	labels, limit := "Conformance", allLimit
	if s.budget > 0 {
		labels, limit = "Conformance && !Serial && !Slow && !Disruptive", s.budget
	}
	args := []string{
		"--procs=" + strconv.Itoa(s.procs), "--seed=" + strconv.FormatInt(s.seed, 10), "--randomize-all", "--label-filter=" + labels,
		"--timeout=" + limit.String(), "--grace-period=20s", "--flake-attempts=2", "--no-color", "--silence-skips", "--output-dir=" + s.out, "--json-report=report.json", "--junit-report=junit.xml",
	}
	if s.focus != "" {
		args = append(args, "--focus="+s.focus)
	}
	for _, e := range exceptions {
		args = append(args, "--skip="+e.test)
	}
	return append(args, filepath.Join(s.programs, "e2e.test"), "--",
		"--kubeconfig="+s.kubeconfig, "--kubectl-path="+filepath.Join(s.programs, "kubectl"), "--provider=skeleton",
		"--disable-log-dump", "--dump-logs-on-failure=false",
	)
}

// run returns an error when there is no result, not when tests fail.
func (s suite) run(ctx context.Context) (result, error) {
	fmt.Printf("conformance: seed %d, %d tests at a time\n", s.seed, s.procs)
	log, err := os.Create(filepath.Join(s.out, "log"))
	if err != nil {
		return result{}, err
	}
	cmd := exec.CommandContext(ctx, filepath.Join(s.programs, "ginkgo"), s.arguments()...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.out, log, log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopLimit
	ran := errors.Join(cmd.Run(), log.Close())
	report, err := os.ReadFile(filepath.Join(s.out, "report.json"))
	if err != nil {
		return result{}, fmt.Errorf("the suite left no report, see %s: %w", log.Name(), errors.Join(ran, err))
	}
	found, err := parse(report)
	if err == nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	if err == nil && len(found.passed)+len(found.failed) == 0 {
		err = errors.New("no test has ended: give it more time, or another --focus")
	}
	if err != nil {
		return result{}, fmt.Errorf("%w: see %s", err, log.Name())
	}
	return found, nil
}

// firstLine shortens a failure message to its first line.
func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return line
}
