// Package secret has the one set of rules by which previews, errors, logs, the status and support archives hide secrets.
//
// A secret is recognised by its name (names.go), by its form (forms.go), or by its value. A program calls Learn with each configuration
// that it reads. Mask then hides those values wherever they turn up, also in files that were rendered from them.
package secret

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
)

// Hidden takes the place of a secret.
const Hidden = "[redacted]"

// shortest is the length below which a value is hidden only beside its name. Elsewhere it would hide ordinary words.
const shortest = 6

// known has the values that the program has learnt, longest first, because one may contain another. It belongs to the process, so that
// no writer can lack it.
var known struct {
	sync.RWMutex
	values []string
}

// Mask returns text without the learnt values, and without anything that has the name or the form of a secret.
func Mask(text string) string {
	known.RLock()
	for _, value := range known.values {
		text = strings.ReplaceAll(text, value, Hidden)
	}
	known.RUnlock()

	for _, find := range finders {
		spans := find(text)
		if len(spans) == 0 {
			continue
		}

		var masked strings.Builder
		at := 0
		for _, s := range spans {
			masked.WriteString(text[at:s.from] + Hidden)
			at = s.to
		}
		text = masked.String() + text[at:]
	}
	return text
}

// In returns the parts of text that have the name or the form of a secret.
func In(text string) (values []string) {
	for _, find := range finders {
		for _, s := range find(text) {
			values = append(values, text[s.from:s.to])
		}
	}
	return values
}

// Learn remembers the secrets in a value that was decoded from YAML or JSON. name is the value's key, or "".
func Learn(name string, value any) {
	switch value := value.(type) {
	case nil, bool:
	case map[string]any:
		if variable, named := value["name"].(string); named { // as in a container's env
			Learn(variable, value["value"])
		}
		for key, below := range value {
			Learn(key, below)
		}
	case map[any]any:
		for key, below := range value {
			Learn(fmt.Sprint(key), below)
		}
	case []any:
		for _, item := range value {
			Learn(name, item)
		}
	default:
		learnText(name, fmt.Sprint(value))
	}
}

func learnText(name, text string) {
	values := In(text)
	if IsName(name) && !isStandIn(text) {
		values = append(values, text)
	}
	if at := strings.LastIndex(text, "@"); at > 0 && isAddressName(name) && strings.Contains(text[:at], ":") {
		if _, login, hasScheme := strings.Cut(text[:at], "://"); !hasScheme {
			values = append(values, text[:at])
		} else if !hostAndPath.MatchString(login) {
			values = append(values, login)
		}
	}

	for _, value := range values {
		remember(value)
		if _, password, isLogin := strings.Cut(value, ":"); isLogin && strings.Contains(text, value+"@") {
			unescaped, _ := url.PathUnescape(password)
			remember(password)
			remember(unescaped)
		}
	}
}

// remember adds a value in each spelling that templates and encoders give it.
func remember(value string) {
	if len(value) < shortest || strings.Contains(Hidden, value) {
		return
	}
	quoted, _ := json.Marshal(value) // a string can be encoded

	known.Lock()
	defer known.Unlock()
	for _, spelling := range []string{
		value, string(quoted[1 : len(quoted)-1]), strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value),
		url.QueryEscape(value), base64.StdEncoding.EncodeToString([]byte(value)),
	} {
		at, found := slices.BinarySearchFunc(known.values, spelling, longestFirst)
		if !found {
			known.values = slices.Insert(known.values, at, spelling)
		}
	}
}

func longestFirst(a, b string) int {
	if len(a) != len(b) {
		return len(b) - len(a)
	}
	return strings.Compare(a, b)
}
