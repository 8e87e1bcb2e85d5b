package log

import (
	"bytes"
	"io"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"unicode"

	"rekindle/internal/secret"
)

// textHandler writes lines: time, level, message, key=value. On a terminal the time is short and the level coloured.
type textHandler struct {
	handler
	layout string
	colour bool

	mu sync.Mutex // guards w
	w  io.Writer
}

func newText(o Options) *textHandler {
	h := &textHandler{layout: "2006-01-02T15:04:05.000Z07:00", colour: o.colour(), w: o.Writer}
	if isTerminal(o.Writer) {
		h.layout = "15:04:05.000"
	}
	h.handler = handler{level: o.Level, write: h.line}
	return h
}

func (h *textHandler) line(r slog.Record, fields []field) error {
	var b bytes.Buffer
	if !r.Time.IsZero() {
		b.WriteString(r.Time.Round(0).Format(h.layout) + " ")
	}
	level := r.Level.String()
	b.WriteString(h.paint(levelColour(r.Level), level) + strings.Repeat(" ", max(6-len(level), 1)))
	writeLine(&b, r.Message, fields, h.paint)
	b.WriteByte('\n')
	h.mu.Lock()
	defer h.mu.Unlock()
	_, err := h.w.Write(b.Bytes())
	return err
}

func levelColour(level slog.Level) string {
	switch {
	case level >= slog.LevelError:
		return "1;31"
	case level >= slog.LevelWarn:
		return "33"
	case level >= slog.LevelInfo:
		return "32"
	}
	return "2"
}

func (h *textHandler) paint(code, s string) string {
	if !h.colour {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// writeLine writes the message and its fields on one line, whatever is in them.
func writeLine(b *bytes.Buffer, message string, fields []field, paint func(code, s string) string) {
	b.WriteString(oneLine(secret.Mask(message)))
	for _, f := range fields {
		key := strings.Join(f.path, ".")
		if key == messageIDKey {
			continue
		}
		b.WriteString(" " + paint("2", quote(key)+"=") + quote(f.value))
	}
}

// quote quotes s unless it is a single printable word.
func quote(s string) string {
	plain := func(r rune) bool {
		return unicode.IsPrint(r) && r != ' ' && r != '"' && r != '=' && r != unicode.ReplacementChar
	}
	if s != "" && strings.IndexFunc(s, func(r rune) bool { return !plain(r) }) < 0 {
		return s
	}
	return strconv.Quote(s)
}

func oneLine(s string) string {
	s = strings.Map(func(r rune) rune {
		if r == '\n' || r == '\t' {
			return ' '
		}
		if !unicode.IsPrint(r) {
			return -1
		}
		return r
	}, s)
	return strings.TrimSpace(s)
}
