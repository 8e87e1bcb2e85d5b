// Command desk measures the processor time and the memory of the operator's commands, at the usual size and at ten times that.
//
// It prints a line for each number, `name value unit`.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"rekindle/test/bench"
)

func main() { bench.Main("desk", run, nil) }

// desk is a working directory with the binary.
type desk struct {
	binary, dir string
	divisor     int
}

func run(ctx context.Context, args []string) error {
	flags := pflag.NewFlagSet("desk", pflag.ExitOnError)
	binary := flags.String("binary", "", "the rekindle binary")
	divisor := flags.Int("divisor", 1, "make all inputs so many times smaller")
	only := flags.StringSlice("only", nil, "pools, files, addon, charts, prune or outage")
	keep := flags.String("keep", "", "a directory in which the inputs stay")
	if err := flags.Parse(args); err != nil {
		return err
	}

	dir, err := os.MkdirTemp(*keep, "desk")
	if err != nil {
		return err
	}
	if *keep == "" {
		defer os.RemoveAll(dir)
	}
	path, err := filepath.Abs(*binary)
	if err != nil {
		return err
	}

	d := desk{binary: path, dir: dir, divisor: *divisor}
	for _, part := range []struct {
		name string
		run  func(context.Context) error
	}{{"pools", d.pools}, {"files", d.files}, {"addon", d.addon}, {"charts", d.charts}, {"prune", d.prune}, {"outage", d.outage}} {
		if len(*only) > 0 && !slices.Contains(*only, part.name) {
			continue
		}
		if err := part.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return nil
}

func (d desk) command(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, d.binary, strings.Fields(line)...)
	cmd.Dir = d.dir
	cmd.Env = append(os.Environ(), "AWS_EC2_METADATA_DISABLED=true", "AWS_REGION=cn-north-1", "AWS_ACCESS_KEY_ID=a", "AWS_SECRET_ACCESS_KEY=b")
	return cmd
}

// measure runs a command, which must end with this exit code. It prints the command's costs, unless name is "".
func (d desk) measure(ctx context.Context, name string, code int, line string) error {
	debug.FreeOSMemory() // a child's peak begins at this process's, so reset that: see proc_pid_clear_refs(5)
	if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil {
		return err
	}

	cmd := d.command(ctx, line)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		return fmt.Errorf("rekindle %s: %w, want exit code %d:\n%s", line, cmp.Or(err, errors.New("success")), code, out[max(0, len(out)-2000):])
	}

	if usage, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok && name != "" {
		bench.Print(name+"_cpu", (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), "s")
		bench.Print(name+"_memory", float64(usage.Maxrss)*1024/1e6, "MB")
	}
	return nil
}

// write writes files, by their paths below the working directory.
func (d desk) write(files map[string]string) (err error) {
	for name, text := range files {
		path := filepath.Join(d.dir, name)
		err = cmp.Or(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
	}
	return err
}

// repeat joins a format's results for the numbers below n.
func repeat(n int, format string) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}
