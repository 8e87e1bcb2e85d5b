package config

import "strings"

var (
	privateKey = lazyRegexp(`-----BEGIN ([A-Z0-9]+ )*PRIVATE KEY( BLOCK)?-----`)
	accessKey  = lazyRegexp(`\b(AKIA|ASIA)[A-Z2-7]{16}\b`)
	// minisign's secret keys begin with the algorithms Ed, Sc (scrypt) or none, and B2.
	minisignKey = lazyRegexp(`\bRW(RTY0Iy|QAAEIy)[A-Za-z0-9+/]{100,}|minisign (encrypted )?secret key|minisign encrypted private key`)
	secretName  = lazyRegexp(`(?i)(password|passwd|secret|token|private_?key|credential|access_?key)`)
	login       = lazyRegexp(`(?i)://[^/\s:]*:.+@|(url|proxy)["']?: *\S+:.+@`) // in a URL, also without its scheme
)

// mayBeSecret reports whether a line of a configuration must not be shown.
func mayBeSecret(line string) bool { return secretName.MatchString(line) || login.MatchString(line) }

// secretKind returns the kind of secret that text contains, or "" if it recognizes none.
func secretKind(text string) string {
	// This runs on every string in a configuration, so rule most out without a regular expression.
	has := func(part string) bool { return strings.Contains(text, part) }
	switch {
	case has("PRIVATE KEY") && privateKey.MatchString(text):
		return "a private key"
	case (has("AKIA") || has("ASIA")) && accessKey.MatchString(text):
		return "an AWS access key"
	case (has("RW") || has("minisign ")) && minisignKey.MatchString(text):
		return "a minisign secret key"
	}
	return ""
}

// SuggestsSecret reports whether a variable's name is that of a password, a token or a key.
func SuggestsSecret(name string) bool { return secretName.MatchString(name) }
