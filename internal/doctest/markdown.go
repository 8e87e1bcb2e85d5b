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
		if strings.HasPrefix(word, "docs/") {
			return LinkPages(word)
		}
		return "`" + strings.Trim(word, "`") + "`"
	})
}

var pagePath = regexp.MustCompile(`docs/([a-z0-9/-]+)(\.md(#[a-z0-9-]+)?)`)

// LinkPages turns paths such as docs/guides/fips.md into links, for a page in docs/reference.
func LinkPages(text string) string { return pagePath.ReplaceAllString(text, "[$1](../$1$2)") }

// CodeList quotes each word as code, and separates them with commas.
func CodeList(words []string) string {
	if len(words) == 0 {
		return ""
	}
	return "`" + strings.Join(words, "`, `") + "`"
}
