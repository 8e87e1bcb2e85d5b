package doctest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	shellBlock   = regexp.MustCompile("(?ms)^ *```sh\n(.*?)^ *```$")
	continuation = regexp.MustCompile(` *\\\n *`)
	comment      = regexp.MustCompile(`(^| +)# .*`)
)

// Commands returns the commands in the sh blocks of a page, such as "guides/rollback.md". Each is one line, without its comment.
func Commands(page string) ([]string, error) {
	text, err := os.ReadFile(filepath.Join(Dir, page))
	if err != nil {
		return nil, err
	}

	var commands []string
	for _, block := range shellBlock.FindAllStringSubmatch(string(text), -1) {
		for line := range strings.Lines(continuation.ReplaceAllString(block[1], " ")) {
			command := comment.ReplaceAllString(strings.TrimSpace(line), "")
			if command != "" && !slices.Contains(commands, command) {
				commands = append(commands, command)
			}
		}
	}
	return commands, nil
}

// Command returns the command of a page that equals text, or else the only one that contains it.
func Command(page, text string) (string, error) {
	commands, err := Commands(page)
	if err != nil || slices.Contains(commands, text) {
		return text, err
	}

	commands = slices.DeleteFunc(commands, func(c string) bool { return !strings.Contains(c, text) })
	if len(commands) != 1 {
		return "", fmt.Errorf("docs/%s has %d commands with %q, want one: %q", page, len(commands), text, commands)
	}
	return commands[0], nil
}
