package fakesystemd

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// command is one Exec line of a unit.
type command struct {
	argv   []string
	ignore bool // "-" prefix: ignore failures
}

// parseCommand parses a command line. Variables are expanded later, when the command runs.
func parseCommand(line string) (command, error) {
	line, ignore := strings.CutPrefix(line, "-")
	if strings.Contains(line, "%") {
		return command{}, errors.New("simulated nodes do not support specifiers (%)")
	}
	argv, err := splitWords(line)
	if err == nil && (len(argv) == 0 || !path.IsAbs(argv[0])) {
		err = errors.New("does not begin with a program's absolute path, or - and that path")
	}
	return command{argv, ignore}, err
}

var (
	variable           = regexp.MustCompile(`\$\$|\$\{\w+\}`)
	standaloneVariable = regexp.MustCompile(`^\$\w+$`)
)

// expand substitutes variables in a command's arguments. A standalone $NAME is split into words, ${NAME} is replaced within its
// word, and $$ is a literal dollar sign.
func (c command) expand(env map[string]string) ([]string, error) {
	var argv []string
	for _, arg := range c.argv {
		if !standaloneVariable.MatchString(arg) {
			argv = append(argv, variable.ReplaceAllStringFunc(arg, func(s string) string {
				if s == "$$" {
					return "$"
				}
				return env[strings.Trim(s, "${}")]
			}))
			continue
		}
		list, err := splitWords(env[arg[1:]])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", arg, err)
		}
		argv = append(argv, list...)
	}
	return argv, nil
}

// splitWords splits text at unquoted whitespace. Outside single quotes, a backslash escapes a quote, dollar sign or backslash.
func splitWords(text string) ([]string, error) {
	var list []string
	var word strings.Builder
	inWord, escaped, quote := false, false, rune(0)
	for _, r := range text + " " {
		switch {
		case escaped && !strings.ContainsRune("\"'`$\\", r):
			return nil, fmt.Errorf(`%s: simulated nodes do not support \%c`, text, r)
		case escaped:
			word.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'':
			inWord, escaped = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '"' || r == '\'':
			inWord, quote = true, r
		case !unicode.IsSpace(r):
			inWord = true
			word.WriteRune(r)
		case inWord:
			list = append(list, word.String())
			word.Reset()
			inWord = false
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("%s: a quote is not closed", text)
	}
	return list, nil
}

// infinity is longer than any unit runs.
const infinity = 100 * 365 * 24 * time.Hour

// timespan parses values such as "90" (seconds), "1h30m" and "infinity".
func timespan(text string) (time.Duration, error) {
	if text == "infinity" {
		return infinity, nil
	}
	if seconds, err := strconv.ParseUint(text, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("%q: simulated nodes support 5, 200ms, 1h30m and infinity", text)
	}
	return d, nil
}
