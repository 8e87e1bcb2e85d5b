package secret

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// span is the place of a secret in a text, in bytes.
type span struct{ from, to int }

// finders return the spans of one kind of secret, in order and without overlaps.
var finders = []func(text string) []span{
	privateKey.find, accessKey.find, minisignKey.find,
	formOf(`(LS0tLS1CRUdJTi[A-Za-z0-9+/=]+)`, "LS0tLS1CRUdJTi").find,                           // PEM in base64
	formOf(`\b(eyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*)`, "eyJ").find,                                  // a JSON web token
	formOf(`\b(k8s-aws-v1\.[\w=-]+)`, "k8s-aws-v1.").find,                                      // a token of `rekindle kubeconfig --iam`
	formOf(`(?:^|[\s"'=])([a-z0-9]{6}\.[a-z0-9]{16})(?:$|[\s"',])`, "oken", "OKEN").find,       // a bootstrap token
	formOf(`(?i)\b(?:bearer|basic) ([\w.~+/=-]{16,})`, "earer ", "asic ").find,                 // an Authorization header
	formOf(`(?i)X-Amz-(?:Signature|Security-Token|Credential)=([^&\s"']+)`, "mz-", "MZ-").find, // a presigned URL
	formOf(`(?i)\bauthorization\\?"?: *\\?"?(?:bearer|basic|token) ([^\s"'\\]+)`, "uthorization").find,
	formOf(`\b_?auth\\?"? *[=:] *\\?"([^"\\\n]+)`, "auth").find, // a registry's login
	formOf(`\blogin\s+\S+\s+password\s+(\S+)`, "password").find, // .netrc
	logins,
	formOf(`(?:^|[\s"'=])([\w.%@-]+:[^\s"/]+)@[\w.-]+:\d{2,5}\b`, "@").find, // a login without a scheme
	assignments,
	blocks,
	named(`--([\w-]+)(?: +|", ?"|\n *- )"?([^\s"'\\<\[$-][^\s"\\]*)`, "--"), // a flag and its value as two words
	named(`<([\w-]+)>([^<\n]+)</`, "</"),
	named(`name: "?([\w-]+)"?\r?\n\s*value: "?([^"\r\n]+)`, "value: "),
}

var (
	privateKey = formOf(`(?s)(-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----.*?(?:-----END [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----|\z))`,
		"PRIVATE KEY")
	accessKey = formOf(`\b((?:AKIA|ASIA)[A-Z2-7]{16})\b`, "AKIA", "ASIA")
	// minisign's secret keys begin with the algorithms Ed, Sc (scrypt) or none, and B2.
	minisignKey = formOf(`\b(RW(?:RTY0Iy|QAAEIy)[A-Za-z0-9+/=]{100,})`, "RWRTY0Iy", "RWQAAEIy")
	minisignTop = formOf(`(untrusted comment: minisign (?:encrypted )?(?:secret|private) key)`, "minisign ")

	// As for net/url, the last @ ends a login. People also write a token alone, or a slash that is not escaped.
	login       = formOf(`://([^\s"/:]*:[^\s"]*|[^\s"/:@]+)@`, "@")
	hostAndPath = formOf(`^(\[[^\]]*\]|[^:]*):\d+/`, ":")

	assignedName = formOf(`([A-Za-z][\w-]*)\\?["']?[ \t]*(?:=|:[ \t]|:\\?")`, "")
	// The groups are a value in quotes, in escaped quotes, in single quotes, and without any.
	assignedValue = formOf(`^\\?["']?[ \t]*[=:][ \t]*(?:"((?:[^"\\\n]|\\.)+)|\\"([^"\\\n]+)|'([^'\n]+)|([^\s"'\\{\[|>=][^\s"'\\&]*))`, "")
)

// KeyIn names the kind of key that text contains, or returns "". No configuration may have one.
func KeyIn(text string) string {
	switch {
	case privateKey.MatchString(text):
		return "a private key"
	case accessKey.MatchString(text):
		return "an AWS access key"
	case minisignKey.MatchString(text), minisignTop.MatchString(text):
		return "a minisign secret key"
	}
	return ""
}

// form is a regular expression whose first group is a secret. Every line of the log meets it, so it is compiled and run only for a text
// that contains one of its hints.
type form struct {
	hints    []string
	compiled func() *regexp.Regexp
}

func formOf(pattern string, hints ...string) form {
	return form{hints: hints, compiled: sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })}
}

func (f form) find(text string) (spans []span) {
	if !containsAny(text, f.hints) {
		return nil
	}
	for _, match := range f.compiled().FindAllStringSubmatchIndex(text, -1) {
		spans = append(spans, span{match[2], match[3]})
	}
	return spans
}

// MatchString reports whether text has the form.
func (f form) MatchString(text string) bool { return len(f.find(text)) > 0 }

func containsAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// named returns a finder for a pattern whose groups are a name and its value.
func named(pattern, hint string) func(text string) []span {
	f := formOf(pattern)
	return func(text string) (spans []span) {
		if !strings.Contains(text, hint) || !containsAny(strings.ToLower(text), nameHints) {
			return nil
		}
		for _, at := range f.compiled().FindAllStringSubmatchIndex(text, -1) {
			if IsName(text[at[2]:at[3]]) && !isStandIn(text[at[4]:at[5]]) {
				spans = append(spans, span{at[4], at[5]})
			}
		}
		return spans
	}
}

// logins finds the user and the password in URLs. The user may be a token.
func logins(text string) []span {
	return slices.DeleteFunc(login.find(text), func(s span) bool {
		found := text[s.from:s.to]
		return found == "git" || hostAndPath.MatchString(found) || strings.HasPrefix(text[s.to:], "@sha256:")
	})
}

// nameHints are in every secret's name, in lower case.
var nameHints = []string{"pass", "pw", "secret", "token", "credential", "authorization", "cookie", "key"}

// vagueNames also begin error messages, as in "refresh credentials: access denied".
var vagueNames = []string{"secret", "secrets", "token", "credential", "credentials", "authorization", "cookie"}

// assignments finds the values in NAME=VALUE and NAME: VALUE, if the name is a secret's.
func assignments(text string) (spans []span) {
	if !containsAny(strings.ToLower(text), nameHints) {
		return nil
	}

	for _, at := range assignedName.find(text) {
		name := text[at.from:at.to]
		if !IsName(name) || len(spans) > 0 && at.from < spans[len(spans)-1].to {
			continue
		}
		match := assignedValue.compiled().FindStringSubmatchIndex(text[at.to:])
		if match == nil {
			continue
		}

		group := 2 + slices.IndexFunc(match[2:], func(index int) bool { return index >= 0 })
		value := span{at.to + match[group], at.to + match[group+1]}
		isProse := slices.Contains(vagueNames, strings.ToLower(name)) && strings.HasSuffix(text[:value.from], ": ") &&
			!isWholeLine(text, span{at.from, value.to})
		if isUnquoted := group == len(match)-2; isUnquoted && text[at.to] != '=' && beginsLine(text, at.from) {
			value.to += len(restOfLine(text[value.to:])) // in YAML and INI files, a value may have spaces
		}
		if !isProse && !isStandIn(strings.TrimRight(text[value.from:value.to], ",}")) {
			spans = append(spans, value)
		}
	}
	return spans
}

// isWholeLine reports whether a span is all of its line but for YAML's indentation.
func isWholeLine(text string, s span) bool {
	return beginsLine(text, s.from) && restOfLine(text[s.to:]) == ""
}

func beginsLine(text string, at int) bool {
	before := strings.TrimRight(text[:at], " -\t")
	return before == "" || strings.HasSuffix(before, "\n")
}

func restOfLine(text string) string {
	if end := strings.IndexAny(text, "\r\n"); end >= 0 {
		return text[:end]
	}
	return text
}

// blockName matches a key whose value is a block scalar of YAML.
var blockName = formOf(`(?m)([\w-]+): +[|>][-+\d]*\r?$`, ": |", ": >")

// blocks finds the lines of a block scalar, if its key is a secret's name.
func blocks(text string) (spans []span) {
	for _, at := range blockName.find(text) {
		if !IsName(text[at.from:at.to]) || len(spans) > 0 && at.from < spans[len(spans)-1].to {
			continue
		}

		start := strings.LastIndex(text[:at.from], "\n") + 1
		depth, next := at.from-start, at.to
		for line := range strings.Lines(text[at.to:]) {
			from, value := next+len(line)-len(strings.TrimLeft(line, " ")), strings.TrimSpace(line)
			isBelow := next > at.to && value != ""
			if isBelow && from-next <= depth {
				break
			}
			if isBelow {
				spans = append(spans, span{from, from + len(restOfLine(text[from:]))})
			}
			next += len(line)
		}
	}
	return spans
}
