package doctest

import (
	"regexp"
	"strings"
)

// literal matches code that is quoted already, a page of the manual, a flag, and a word with characters that Markdown interprets.
var literal = regexp.MustCompile("`[^`]*`" + `|\bdocs/[\w/-]+\.md|\B--[a-z][a-z0-9-]*|[\w/:-]*(?:[*<$]|://)(?:[\w/.*>-]*[\w/*>])?`)

// Markdown turns a text for the terminal into one for a page of docs/reference. Paths of pages become links.
func Markdown(text string) string {
	return literal.ReplaceAllStringFunc(text, func(word string) string {
		if page, ok := strings.CutPrefix(word, "docs/"); ok {
			return "[" + page + "](../" + page + ")"
		}
		return "`" + strings.Trim(word, "`") + "`"
	})
}

// CodeList quotes each word as code, and separates them with commas.
func CodeList(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return "`" + strings.Join(words, "`, `") + "`"
}
