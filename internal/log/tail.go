package log

import (
	"log/slog"
	"strings"
	"sync"

	"rekindle/internal/human"
)

// What a Tail keeps. More lines reach further back, and make each report of a failure larger.
const (
	tailLines = 100
	tailWidth = 500 // bytes
)

// Tail keeps the last lines of a log. It is safe for concurrent use.
type Tail struct {
	mu    sync.Mutex
	lines []string
}

// Follow returns a logger that also writes to the Tail, without its debug messages.
func (t *Tail) Follow(logger *slog.Logger) *slog.Logger {
	return slog.New(slog.NewMultiHandler(logger.Handler(), New(Options{Format: Text, Writer: t}).Handler()))
}

// Write takes one line.
func (t *Tail) Write(line []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines[max(0, len(t.lines)-tailLines+1):], human.Truncate(strings.TrimSpace(string(line)), tailWidth)+"\n")
	return len(line), nil
}

func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return strings.Join(t.lines, "")
}
