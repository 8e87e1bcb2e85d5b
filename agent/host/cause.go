package host

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"regexp"
	"strings"
)

// Severities rank log lines by how likely they are to explain a program's exit.
const (
	severityNone    = iota
	severityWarning // the last warning wins, because programs log harmless ones at startup
	severityError
	severityFatal
	severityPanic
)

// maxCauseLen limits the reported line, in bytes.
const maxCauseLen = 500

// alwaysLogged is the first error of every API server without --allow-metric-labels-manifest (k8s.io/component-base, metrics/options.go).
const alwaysLogged = "The manifest file is empty, ignoring."

var (
	klog   = regexp.MustCompile(`^([IWEF])\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ [^ ]+\] `)         // Kubernetes: "E1222 04:10:22.9 1 run.go:72] …"
	logrus = regexp.MustCompile(`\blevel="?(error|fatal|panic)"?\b`)                        // containerd: "time=… level=fatal msg=…"
	plain  = regexp.MustCompile(`(?i)^([\w./-]+: )*(error|fatal)\b|^[\w./ -]+: failed to `) // "Error: unknown flag: --x"
	criLog = regexp.MustCompile(`(?m)^\d{4}-\d\d-\d\dT[0-9:.]+(Z|[+-]\d\d:\d\d) (stdout|stderr) [FP] `)
)

// Cause extracts the reason for a program's exit from its log: a panic, a fatal message or the first error. It falls back to the last lines.
func Cause(log string) string {
	return cmp.Or(LoggedError(log), lastLines(criLog.ReplaceAllString(log, "")))
}

// LoggedError is like Cause, but returns "" for a log without an error. It suits a program that still runs.
func LoggedError(log string) string {
	best, cause := severityNone, ""
	for line := range strings.Lines(criLog.ReplaceAllString(log, "")) {
		line = strings.TrimSpace(line)
		if severity, text := classifyLine(line); severity > best || severity == best && severity == severityWarning {
			best, cause = severity, text
		}
	}
	if len(cause) > maxCauseLen {
		cause = strings.ToValidUTF8(cause[:maxCauseLen], "") + "…"
	}
	return cause
}

// classifyLine returns a line's severity and its text without the log prefix.
func classifyLine(line string) (severity int, text string) {
	if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
		return severityPanic, line
	}
	if found := klog.FindStringSubmatch(line); found != nil {
		text = line[len(found[0]):]
		switch {
		case found[1] == "F", strings.HasPrefix(text, `"command failed"`): // logged by all Kubernetes components on a failed exit
			return severityFatal, text
		case found[1] == "E" && text != alwaysLogged:
			return severityError, text
		}
		return severityNone, ""
	}
	if strings.HasPrefix(line, "{") { // etcd
		var entry struct{ Level, Msg, Error string }
		if json.Unmarshal([]byte(line), &entry) != nil {
			return severityNone, ""
		}
		if entry.Error == "" {
			return levels[entry.Level], entry.Msg
		}
		return max(severityWarning, levels[entry.Level]), entry.Msg + ": " + entry.Error
	}
	if found := logrus.FindStringSubmatch(line); found != nil {
		return levels[found[1]], line
	}
	if plain.MatchString(line) {
		return severityError, line
	}
	return severityNone, ""
}

// levels maps named log levels to severities.
var levels = map[string]int{"error": severityError, "fatal": severityFatal, "panic": severityFatal}

// maxTailBytes limits how much of a log is searched for the cause of a failure. It allows for a long stack trace.
const maxTailBytes = 256 << 10

// Tail returns the end of a log, starting no earlier than the byte offset from.
func (h *Host) Tail(name string, from int64) string {
	real, err := h.Path(name)
	if err != nil {
		return ""
	}
	f, err := os.Open(real)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			return err.Error()
		}
		return ""
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	from = max(from, info.Size()-maxTailBytes)
	text := make([]byte, max(0, info.Size()-from))
	n, _ := f.ReadAt(text, from)
	return string(text[:n])
}

// fallbackLines is how many lines are shown from a log that has no error.
const fallbackLines = 5

func lastLines(text string) string {
	var lines []string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines[max(0, len(lines)-fallbackLines):], " | ")
}
