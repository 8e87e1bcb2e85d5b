package log

import (
	"bytes"
	"log/slog"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/journal"
)

// identifier is what `journalctl -t` selects.
const identifier = "rekindle"

// entry is one entry of the journal before it is sent.
type entry struct {
	time     time.Time // the record's time; journald adds its own timestamp
	message  string
	priority journal.Priority
	fields   map[string]string
}

func sendToJournal(e entry) error { return journal.Send(e.message, e.priority, e.fields) }

// newJournal returns a handler that sends each record with one field per attribute. MESSAGE repeats the attributes, because
// `journalctl -u rekindle` shows no other field. Records that cannot be sent to the journal go to fallback.
func newJournal(level slog.Leveler, fallback *textHandler, send func(entry) error) *handler {
	return &handler{level: level, write: func(r slog.Record, fields []field) error {
		if send(entryOf(r, fields)) != nil {
			return fallback.line(r, fields)
		}
		return nil
	}}
}

func entryOf(r slog.Record, fields []field) entry {
	var message bytes.Buffer
	writeLine(&message, r.Message, fields, func(_, s string) string { return s })
	e := entry{
		time:     r.Time,
		message:  message.String(),
		priority: priority(r.Level),
		fields:   map[string]string{"SYSLOG_IDENTIFIER": identifier},
	}
	for _, f := range fields {
		if name := fieldName(f.path); name != "" {
			e.fields[name] = f.value
		}
	}
	if frame, _ := runtime.CallersFrames([]uintptr{r.PC}).Next(); r.PC != 0 {
		e.fields["CODE_FILE"] = frame.File
		e.fields["CODE_LINE"] = strconv.Itoa(frame.Line)
		e.fields["CODE_FUNC"] = frame.Function
	}
	return e
}

func priority(level slog.Level) journal.Priority {
	switch {
	case level >= slog.LevelError:
		return journal.PriErr
	case level >= slog.LevelWarn:
		return journal.PriWarning
	case level >= slog.LevelInfo:
		return journal.PriInfo
	}
	return journal.PriDebug
}

// reserved are the fields that journald or this package give a meaning to (systemd.journal-fields(7)). UNIT is not
// among them: it means the same here as in systemd's own entries, so that one match finds both.
var reserved = map[string]bool{
	"MESSAGE": true, "PRIORITY": true, "SYSLOG_IDENTIFIER": true, "SYSLOG_FACILITY": true, "SYSLOG_PID": true,
	"SYSLOG_TIMESTAMP": true, "SYSLOG_RAW": true, "CODE_FILE": true, "CODE_LINE": true, "CODE_FUNC": true,
	"ERRNO": true, "INVOCATION_ID": true, "USER_INVOCATION_ID": true, "DOCUMENTATION": true, "TID": true,
}

// fieldName converts an attribute path to a valid journald field name: A to Z, 0 to 9 and _, at most 64 bytes, starting with a letter.
// Reserved names get a prefix. An attribute without a usable name appears only in MESSAGE.
func fieldName(path []string) string {
	name := strings.Map(func(r rune) rune {
		switch {
		case 'a' <= r && r <= 'z':
			return r - 'a' + 'A'
		case 'A' <= r && r <= 'Z', '0' <= r && r <= '9':
			return r
		}
		return '_'
	}, strings.Join(path, "_"))
	name = strings.TrimLeft(name, "_")
	if name == "" {
		return ""
	}
	if reserved[name] || name[0] >= '0' && name[0] <= '9' {
		name = "REKINDLE_" + name
	}
	return name[:min(len(name), 64)]
}
