package human

import (
	"strings"
	"unicode"
)

// Safe makes untrusted text safe for a terminal. It keeps line breaks and tabs, and removes all other control characters.
func Safe(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n', r == '\t':
			return r
		case unicode.IsControl(r) && unicode.IsSpace(r), unicode.In(r, unicode.Zl, unicode.Zp):
			return ' '
		case unicode.IsControl(r), unicode.In(r, unicode.Cf): // Cf: direction marks, invisible joiners
			return -1
		}
		return r
	}, strings.ToValidUTF8(s, "?"))
}

// OneLine is like Safe, but also replaces each run of white space with one space.
func OneLine(s string) string { return strings.Join(strings.Fields(Safe(s)), " ") }

// maxMessageLine is the length up to which Message keeps a line, in characters.
const maxMessageLine = 2000

// Message is like Safe, but also shortens the lines that repeat a huge input.
func Message(s string) string {
	lines := strings.Split(Safe(s), "\n")
	for i, line := range lines {
		lines[i] = Shorten(line, maxMessageLine, " ... ")
	}
	return strings.Join(lines, "\n")
}
