package datadir

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
)

const (
	offlineCommand = "etcd-offline"

	deadline      = 2 * time.Minute
	bytesASecond  = 32 << 20         // a quarter of what the smallest gp3 volume reads
	afterDeadline = 10 * time.Second // for a killed process to exit
	// rescueReads is how many times longer a rescue may take than a check. It copies the data and reads the copy several times. If the
	// copy does not fit in memory, 8 GiB of data cause more than 64 GiB of disk I/O.
	rescueReads = 4

	maxOutput = 64 << 10
	maxStderr = 8 << 10
)

var errDeadline = errors.New("its deadline has passed")

// run runs a job in a child process and returns its report.
func (o Options) run(ctx context.Context, job, dir string) (report, error) {
	limit, err := o.limit(job, dir)
	if err != nil {
		return report{}, err
	}
	exe := o.Exe
	if exe == "" {
		if exe, err = os.Executable(); err != nil {
			return report{}, err
		}
	}
	timed, cancel := context.WithTimeoutCause(ctx, limit, errDeadline)
	defer cancel()
	p := &process{out: limitedBuffer{limit: maxOutput}, stderr: limitedBuffer{limit: maxStderr}}
	ended := p.start(timed, exe, offlineCommand, job, dir)
	select {
	case err = <-ended:
	case <-timed.Done():
		select {
		case err = <-ended:
		case <-time.After(afterDeadline):
			return report{}, fmt.Errorf("%s: %w after %v, and the process cannot be killed: its disk does not answer; see dmesg",
				job, context.Cause(timed), limit)
		}
	}
	if cause := context.Cause(timed); err != nil && cause != nil {
		if errors.Is(cause, errDeadline) {
			return report{}, fmt.Errorf("%s: %w after %v: the disk may be slow or failing; see dmesg, and try again", job, cause, limit)
		}
		return report{}, fmt.Errorf("%s: %w", job, cause)
	}
	result, err := p.verdict(job, err)
	if err != nil {
		return report{}, fmt.Errorf("%s: %w", job, err)
	}
	return result, nil
}

func (o Options) limit(job, dir string) (time.Duration, error) {
	if o.Deadline > 0 {
		return o.Deadline, nil
	}
	bytes, _, err := diskUsage(Data(dir))
	if errors.Is(err, syscall.ENOTDIR) {
		err = nil
	}
	within := deadline + time.Duration(bytes/bytesASecond)*time.Second
	if job == JobRescue {
		within *= rescueReads
	}
	return within, err
}

// process is one run of a job.
type process struct{ out, stderr limitedBuffer }

// start runs a program in its own process group. The program is killed when ctx ends or this process dies.
func (p *process) start(ctx context.Context, exe string, args ...string) <-chan error {
	cmd := exec.CommandContext(ctx, exe, args...)
	cmd.Env = environment()
	cmd.Stdout, cmd.Stderr = &p.out, &p.stderr
	tie(cmd)
	cmd.WaitDelay = afterDeadline / 2
	ended := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // Pdeathsig fires when the parent thread exits, even if the process lives on
		defer runtime.UnlockOSThread()
		ended <- cmd.Run()
	}()
	return ended
}

// environment returns this process's environment without the variables that etcd's libraries read, and with tracebacks disabled.
func environment() []string {
	var env []string
	for _, pair := range os.Environ() {
		if !strings.HasPrefix(pair, "ETCD") && !strings.HasPrefix(pair, "GOTRACEBACK=") {
			env = append(env, strings.ReplaceAll(pair, "fips140=only", "fips140=on")) // etcd would panic, which looks like torn data
		}
	}
	return append(env, "GOTRACEBACK=none")
}

// verdict interprets the result of a finished process. A crash while reading means that the data is torn. The result is inconclusive if
// the process could not start, was killed, ran out of memory, or crashed on a copy.
func (p *process) verdict(job string, ended error) (report, error) {
	lines, reading := bytes.CutPrefix(p.out.data, []byte(readingLine))
	if ended == nil {
		return decode(lines)
	}
	var exit *exec.ExitError
	if reading && job != JobRescue && errors.As(ended, &exit) {
		if why := crash(exit.ProcessState, string(p.stderr.data)); why != "" {
			return report{Found: Found{State: Torn, Why: "reading it crashes: " + why}}, nil
		}
	}
	if stderr := strings.TrimSpace(string(p.stderr.data)); stderr != "" {
		return report{}, fmt.Errorf("%w: %.500s", ended, stderr)
	}
	return report{}, ended
}

func decode(line []byte) (report, error) {
	var result report
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&result)
	switch {
	case err != nil:
		return report{}, fmt.Errorf("the process reported %.100q: %w", line, err)
	case result.Error != "":
		return report{}, errors.New(result.Error)
	}
	switch result.State {
	case Sound, Torn, Busy:
		return result, nil
	}
	return report{}, fmt.Errorf("the process reported state %.40q", result.State)
}

// crash returns why a process died if the data was the cause, and "" otherwise.
func crash(state *os.ProcessState, stderr string) string {
	for _, cause := range []string{"out of memory", "cannot allocate memory", "failed to create new OS thread", "errno=11"} {
		if strings.Contains(stderr, cause) {
			return ""
		}
	}
	for line := range strings.Lines(stderr) {
		line = strings.TrimSpace(line)
		for _, start := range []string{"panic: ", "fatal error: ", "unexpected fault address ", "SIG"} {
			if strings.HasPrefix(line, start) {
				return fmt.Sprintf("%.300s", line)
			}
		}
	}
	status, ok := state.Sys().(syscall.WaitStatus)
	if !ok || !status.Signaled() {
		return ""
	}
	switch signal := status.Signal(); signal {
	case syscall.SIGSEGV, syscall.SIGBUS, syscall.SIGFPE, syscall.SIGILL, syscall.SIGABRT:
		return signal.String()
	}
	return ""
}

// limitedBuffer keeps the first bytes that are written to it.
type limitedBuffer struct {
	data  []byte
	limit int
}

func (h *limitedBuffer) Write(p []byte) (int, error) {
	h.data = append(h.data, p[:min(len(p), h.limit-len(h.data))]...)
	return len(p), nil
}
