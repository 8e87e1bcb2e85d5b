package secret

import (
	"slices"
	"strings"
	"unicode"
)

var (
	// endings make a word a secret's name, as in PGPASSWORD.
	endings = []string{"password", "passwd", "passphrase", "passwords", "secret", "secrets", "token", "credential", "credentials", "authorization",
		"cookie", "apikey", "accesskey", "privatekey", "secretkey"}
	// pairs are two words that do so together. "key" alone usually means an object's key.
	pairs = []string{"private key", "api key", "access key", "session key", "gossip key", "license key", "app key", "key data"}
	// abbreviations count after another word, as in DB_PASS.
	abbreviations = []string{"pass", "pwd", "pw"}
	// references end a name that tells of a secret without having it, as tokenFile does.
	references = []string{"file", "path", "dir", "name", "names", "namespace", "ref", "arn", "url", "uri", "endpoint", "config", "type",
		"mode", "ttl", "timeout", "expiration", "seconds", "length", "issuer", "audience", "audiences", "provider", "enabled", "syncs"}
)

// IsName reports whether a variable, a flag or a field with this name holds a password, a token or a key.
func IsName(name string) bool {
	words := wordsOf(name)
	if len(words) == 0 || slices.Contains(references, words[len(words)-1]) {
		return false
	}

	for i, word := range words {
		if slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(word, ending) }) {
			return true
		}
		if i > 0 && (slices.Contains(abbreviations, word) || slices.Contains(pairs, words[i-1]+" "+word)) {
			return true
		}
	}
	return false
}

// IsVariable is IsName for the variables of a node's environment, whose names follow no grammar, as SECRETKEYBASE shows.
func IsVariable(name string) bool {
	return IsName(name) || containsAny(strings.ToLower(name), []string{"password", "secret", "token", "credential"})
}

// isAddressName reports whether a name is that of an address, which may begin with a login.
func isAddressName(name string) bool {
	return slices.ContainsFunc(wordsOf(name), func(word string) bool { return slices.Contains([]string{"url", "uri", "proxy", "dsn"}, word) })
}

// wordsOf splits a name at punctuation and in camel case, and returns the words in lower case.
func wordsOf(name string) []string {
	var spaced strings.Builder
	before := ' '
	for _, r := range name {
		if unicode.IsUpper(r) && unicode.IsLower(before) {
			spaced.WriteByte(' ')
		}
		spaced.WriteRune(unicode.ToLower(r))
		before = r
	}
	return strings.FieldsFunc(spaced.String(), func(r rune) bool { return !unicode.IsLetter(r) })
}

// isStandIn reports whether a value only switches something, or says where the secret is.
func isStandIn(value string) bool {
	refers := func(prefix string) bool { return strings.HasPrefix(value, prefix) }
	return slices.Contains([]string{"true", "false", "null"}, value) ||
		slices.ContainsFunc([]string{"%%", "{{", "$(", "${", "ssm:/", "s3:", "file:/", Hidden}, refers)
}
