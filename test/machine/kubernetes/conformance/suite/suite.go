// Package suite runs Kubernetes' conformance tests against a cluster, and reads their report.
package suite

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

// Suite is one run of Kubernetes' end-to-end tests.
type Suite struct {
	Programs   string // the directory with ginkgo, e2e.test and kubectl
	Kubeconfig string
	Out        string
	Procs      int
	Seed       int64
	Focus      string
	Budget     time.Duration // 0 runs all tests, up to allLimit
}

// allLimit is the timeout for a full run, in case it hangs.
const allLimit = 6 * time.Hour

// stopLimit is how long tests may clean up after SIGTERM.
const stopLimit = time.Minute

// arguments returns ginkgo's arguments, then "--" and the test binary's. The seed sets the order, and the sample is whatever fits in the
// budget. Failed tests are retried once, because some time out on a small machine that runs eight at a time.
func (s Suite) arguments() []string {
	labels, limit := "Conformance", allLimit
	if s.Budget > 0 {
		labels, limit = "Conformance && !Serial && !Slow && !Disruptive", s.Budget
	}
	args := []string{
		"--procs=" + strconv.Itoa(s.Procs), "--seed=" + strconv.FormatInt(s.Seed, 10), "--randomize-all", "--label-filter=" + labels,
		"--timeout=" + limit.String(), "--grace-period=20s", "--flake-attempts=2", "--no-color", "--silence-skips", "--output-dir=" + s.Out, "--json-report=report.json", "--junit-report=junit.xml",
	}
	if s.Focus != "" {
		args = append(args, "--focus="+s.Focus)
	}
	for _, e := range exceptions {
		args = append(args, "--skip="+e.test)
	}
	return append(args, filepath.Join(s.Programs, "e2e.test"), "--",
		"--kubeconfig="+s.Kubeconfig, "--kubectl-path="+filepath.Join(s.Programs, "kubectl"), "--provider=skeleton",
		"--disable-log-dump", "--dump-logs-on-failure=false",
	)
}

// Run returns an error when there is no result, not when tests fail.
func (s Suite) Run(ctx context.Context) (Result, error) {
	fmt.Printf("conformance: seed %d, %d tests at a time\n", s.Seed, s.Procs)
	log, err := os.Create(filepath.Join(s.Out, "log"))
	if err != nil {
		return Result{}, err
	}
	cmd := exec.CommandContext(ctx, filepath.Join(s.Programs, "ginkgo"), s.arguments()...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.Out, log, log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopLimit
	ran := errors.Join(cmd.Run(), log.Close())
	report, err := os.ReadFile(filepath.Join(s.Out, "report.json"))
	if err != nil {
		return Result{}, fmt.Errorf("the suite left no report, see %s: %w", log.Name(), errors.Join(ran, err))
	}
	found, err := parse(report)
	if err == nil && ctx.Err() != nil {
		err = ctx.Err()
	}
	if err == nil && !found.Ran() {
		err = errors.New("no test has ended: give it more time, or another --focus")
	}
	if err != nil {
		return Result{}, fmt.Errorf("%w: see %s", err, log.Name())
	}
	return found, nil
}

// firstLine shortens a failure message to its first line.
func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return line
}
