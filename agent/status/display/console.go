package display

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"rekindle/agent/status"
	"rekindle/agent/status/progress"
	"rekindle/internal/human"
)

const (
	consoleLimit   = 500 // bytes of a line with its line break; longer ones are hard to read in `get-console-output`
	hintLimit      = 240
	consoleTimeout = time.Second // a line takes half of this at 9600 baud
)

// Console writes the summary line of a boot to the user's terminal and to the machine's console, which `aws ec2 get-console-output` shows
// even if the node is unreachable.
type Console struct {
	Path string    // defaults to /dev/console
	Also io.Writer // standard error, or nil if that is the journal, which already has the line
}

// ConsoleReady returns the line for a successful boot: the node, the total time, and the top-level steps of tl, which may be nil.
func ConsoleReady(s *status.Status, tl *progress.Timeline) string {
	line := "rekindle: READY " + s.Identity.Title() + " in " + human.Seconds(s.Boot.Seconds)
	if tl == nil {
		return human.Truncate(line, consoleLimit-1)
	}
	steps := slices.Clone(tl.Snapshot().Root.Steps)
	steps = slices.DeleteFunc(steps, func(s *progress.Span) bool { return s.End.IsZero() })
	for len(steps) > 0 {
		var parts []string
		shortest := 0
		for i, step := range steps {
			part := human.OneLine(step.Name) + " " + human.Duration(step.End.Sub(step.Start))
			if n := step.Total(); n >= 1<<20 {
				part += " (" + human.Bytes(n) + ")"
			}
			parts = append(parts, part)
			if step.End.Sub(step.Start) < steps[shortest].End.Sub(steps[shortest].Start) {
				shortest = i
			}
		}
		if full := line + ": " + strings.Join(parts, ", "); len(full) < consoleLimit {
			return full
		}
		steps = slices.Delete(steps, shortest, shortest+1)
	}
	return human.Truncate(line, consoleLimit-1)
}

// ConsoleFailed returns the line for a failed boot, with the cause and the hint. A long error is shortened in the middle to leave room
// for the hint.
func ConsoleFailed(s *status.Status, took time.Duration) string {
	return consoleProblem("FAILED", s, took)
}

// ConsoleNotReady returns the line for a node that has booted but is not ready in Kubernetes.
func ConsoleNotReady(s *status.Status, took time.Duration) string {
	return consoleProblem("NOT READY", s, took)
}

func consoleProblem(word string, s *status.Status, took time.Duration) string {
	head := fmt.Sprintf("rekindle: %s %s after %s: ", word, human.OneLine(string(s.Reason)), human.Duration(took))
	tail := ""
	if s.Hint != "" {
		tail = ". What to do: " + human.Truncate(human.OneLine(s.Hint), hintLimit)
	}
	message := strings.TrimRight(human.OneLine(s.Message), ".")
	for n := utf8.RuneCountInString(message); len(head+message+tail) > consoleLimit-1 && n > 4; n-- {
		message = human.Shorten(message, n, "...")
	}
	if message == "" {
		head = strings.TrimSuffix(head, ": ")
	}
	return human.Truncate(head+message+tail, consoleLimit-1)
}

// Write writes one line to the console and to Also. It waits at most consoleTimeout, so that a blocked console (flow control, a paused
// machine) cannot stall a boot. A missing console is not an error.
func (c Console) Write(line []byte) (int, error) {
	var also error
	if c.Also != nil {
		_, also = c.Also.Write(line)
	}
	if err := errors.Join(also, c.device(line)); err != nil {
		return 0, fmt.Errorf("console: %w", err)
	}
	return len(line), nil
}

func (c Console) device(line []byte) error {
	f, err := os.OpenFile(cmp.Or(c.Path, "/dev/console"), os.O_WRONLY|os.O_APPEND|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	switch {
	case errors.Is(err, os.ErrNotExist), errors.Is(err, syscall.ENXIO), errors.Is(err, syscall.ENODEV):
		return nil // no console
	case err != nil:
		return err
	}
	defer f.Close()
	if err := f.SetWriteDeadline(time.Now().Add(consoleTimeout)); err != nil && !errors.Is(err, os.ErrNoDeadline) {
		return err
	}
	_, err = f.Write(line)
	return err
}
