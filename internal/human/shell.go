package human

import "strings"

// ShellWords joins words with spaces, and quotes those that a shell would not take as one argument.
func ShellWords(words ...string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/:._-"
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = word
		if word == "" || strings.Trim(word, plain) != "" {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}

// Command returns a command of rekindle that works when it is pasted.
func Command(words ...string) string { return "rekindle " + ShellWords(words...) }
