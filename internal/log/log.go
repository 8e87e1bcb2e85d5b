// Package log creates the agent's slog.Logger. It writes to the journal with one field per attribute, as human-readable lines, or as
// JSON. No other package knows where the log goes.
//
// Values whose key looks like a secret, and credentials in presigned URLs, are redacted before they are written.
package log

import (
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/coreos/go-systemd/v22/journal"
	"golang.org/x/term"
)

// Format is how records are written. It is a flag value.
type Format string

// The formats.
const (
	Auto Format = ""     // the journal when standard error goes there, else text
	Text Format = "text" // human-readable lines
	JSON Format = "json" // one object per line, keys as in slog.JSONHandler
)

// The journal's MESSAGE_ID of the two records that end a boot: journalctl MESSAGE_ID=...
const (
	MessageReady  = "dd4b170223144f56b48dfa852486f29c"
	MessageFailed = "593667b1cc134005bf86fcf1ffa98f27"
)

const messageIDKey = "MESSAGE_ID"

// MessageID returns the attribute that tags a record with MessageReady or MessageFailed.
func MessageID(id string) slog.Attr { return slog.String(messageIDKey, id) }

// Options configure a logger. The agent runs with the zero value.
type Options struct {
	Format Format
	Level  slog.Leveler // slog.LevelInfo when nil
	Writer io.Writer    // os.Stderr when nil; an explicit writer is never treated as the journal
}

// New returns a logger. It does not change slog's default.
func New(o Options) *slog.Logger {
	if o.Level == nil {
		o.Level = slog.LevelInfo
	}
	isJournal := false
	if o.Writer == nil {
		o.Writer = os.Stderr
		isJournal, _ = journal.StderrIsJournalStream() // assume no on error; lines on stderr reach the journal anyway
	}
	switch {
	case o.Format == JSON:
		return slog.New(slog.NewJSONHandler(o.Writer, &slog.HandlerOptions{Level: o.Level, ReplaceAttr: redact}))
	case o.Format == Auto && isJournal:
		return slog.New(newJournal(o.Level, newText(o), sendToJournal))
	}
	return slog.New(newText(o))
}

// colour follows no-color.org.
func (o Options) colour() bool {
	return isTerminal(o.Writer) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Set parses the value of a flag.
func (f *Format) Set(s string) error {
	switch v := Format(s); v {
	case Text, JSON:
		*f = v
		return nil
	}
	return fmt.Errorf("log format %q: use text or json", s)
}

func (f *Format) String() string { return string(*f) }

// Type returns the value placeholder for the flag's usage text.
func (f *Format) Type() string { return "text|json" }
