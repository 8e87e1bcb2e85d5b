package support

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"rekindle/internal/log"
)

const (
	mask = "[redacted]"
	// shortestSecret is the length below which a value is masked only where it is set. Elsewhere it would hide ordinary words.
	shortestSecret = 6
	// secretName matches the end of a name whose value is a secret. Names such as tokenFile or secret-name do not end so.
	secretName = `(?:password|passwd|passphrase|secret|token|credentials?|(?:private|api|access|session|secret)[_-]?key|key-data|authorization)`
)

var isSecretName = regexp.MustCompile(`(?i)` + secretName + `$`)

// secretForms are the secrets that can be told by their form. The first group of each stays.
var secretForms = []*regexp.Regexp{
	regexp.MustCompile(`(?s)()-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|\z)`),
	regexp.MustCompile(`()\bLS0tLS1CRUdJTi[A-Za-z0-9+/=]+`),                                                                // PEM in base64
	regexp.MustCompile(`()\beyJ[\w-]{8,}\.[\w-]{8,}\.[\w-]*`),                                                              // a JSON web token
	regexp.MustCompile(`()\bk8s-aws-v1\.[\w=-]+`),                                                                          // a token of `rekindle kubeconfig --iam`
	regexp.MustCompile(`()\b[a-z0-9]{6}\.[a-z0-9]{16}\b`),                                                                  // a bootstrap token
	regexp.MustCompile(`()\b(?:AKIA|ASIA)[A-Z0-9]{16}\b`),                                                                  // an AWS access key
	regexp.MustCompile(`(?i)(\b(?:bearer|basic) )[\w.~+/=-]{16,}`),                                                         // an Authorization header
	regexp.MustCompile(`(?i)(` + secretName + `\\?["']?[ \t]*[=:][ \t]*\\?")[^"\\\n]+`),                                    // name="value"
	regexp.MustCompile(`(?i)(` + secretName + `[ \t]*=[ \t]*')[^'\n]+`),                                                    // name='value'
	regexp.MustCompile(`(?i)(` + secretName + `[ \t]*=[ \t]*)[^\s"'\\&]+`),                                                 // name=value
	regexp.MustCompile(`(?i)((?:password|passwd|passphrase|(?:secret|access|api)[_-]?key|client[_-]?secret): )[^\s"'\\]+`), // the other names also begin error messages
}

// scrub masks the known secrets, and everything that has the form of one.
func scrub(text string, known []string) string {
	for _, secret := range known {
		text = strings.ReplaceAll(text, secret, mask)
	}
	text = log.Redact(text)
	for _, form := range secretForms {
		text = form.ReplaceAllString(text, "${1}"+mask)
	}
	return text
}

// freeText are the keys of the configuration below which operators write what they like. No name tells a secret there.
var freeText = []string{"env", "content", "dropIns", "patch", "staticPods"}

// addConfig adds a configuration without its comments, its free text and its secrets. One that cannot be parsed is left out.
func (a *Archive) addConfig(name string, data []byte) {
	var settings map[string]any
	if yaml.Unmarshal(data, &settings) != nil {
		a.Add(name, nil, errors.New("it is not plain YAML, so its secrets cannot be removed"))
		return
	}

	data, err := yaml.Marshal(a.masked(settings, false, false))
	a.Add(name, data, err)
	slices.SortFunc(a.secrets, func(x, y string) int { return len(y) - len(x) }) // one may contain another
}

// masked returns a value with its hidden parts masked. It remembers those with a secret's name, to mask them in all other files too.
func (a *Archive) masked(value any, hidden, secret bool) any {
	below := func(key string, value any) any {
		named := secret || isSecretName.MatchString(key)
		return a.masked(value, hidden || named || slices.Contains(freeText, key), named)
	}

	switch v := value.(type) {
	case map[string]any:
		for key := range v {
			v[key] = below(key, v[key])
		}
	case map[any]any:
		for key := range v {
			v[key] = below(fmt.Sprint(key), v[key])
		}
	case []any:
		for i := range v {
			v[i] = a.masked(v[i], hidden, secret)
		}
	default:
		if text := fmt.Sprint(v); secret && len(text) >= shortestSecret {
			a.secrets = append(a.secrets, text)
		}
		if hidden {
			return mask
		}
	}
	return value
}
