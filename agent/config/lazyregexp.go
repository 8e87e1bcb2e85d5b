package config

import (
	"regexp"
	"sync"
)

// pattern is a regular expression that is compiled on first use. Compiling this package's expressions eagerly took 15 ms of the
// program's 80 ms startup.
type pattern struct{ compiled func() *regexp.Regexp }

// patterns lists every pattern, so that a test can compile them all.
var patterns []pattern

func lazyRegexp(text string) pattern {
	p := pattern{sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(text) })}
	patterns = append(patterns, p)
	return p
}

// MatchString reports whether text contains a match.
func (p pattern) MatchString(text string) bool { return p.compiled().MatchString(text) }

// FindStringSubmatch returns the first match and its groups, or nil.
func (p pattern) FindStringSubmatch(text string) []string {
	return p.compiled().FindStringSubmatch(text)
}
