// Package pasted explains syntax errors in YAML that was copied from a web page.
package pasted

import (
	"regexp"
	"strings"
)

// Message and Remedy describe the line that NoBreakSpace returns.
const (
	Message = "a no-break space stands where YAML needs a plain one"
	Remedy  = "type the spaces of this line again"
)

// NoBreakSpace returns the number of the line whose no-break space explains an error in the line failed, or 0. A parser takes that space
// for a letter, and often fails only at the next key.
func NoBreakSpace(lines []string, failed int) int {
	misplaced := regexp.MustCompile(`^[ -]*([\w./-]+:)?[\x{a0}\x{202f}]`)
	for n := min(failed, len(lines)); n > 0; n-- {
		line := lines[n-1]
		if misplaced.MatchString(line) {
			return n
		}
		if content, _, _ := strings.Cut(line, "#"); n < failed && strings.TrimSpace(content) != "" {
			break
		}
	}
	return 0
}
