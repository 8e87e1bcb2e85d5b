package preview

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"rekindle/internal/secret"
)

// typed is a number or a boolean, as it was written.
type typed string

// leaf is a value without parts.
type leaf struct {
	text   string
	isText bool
}

func (l leaf) String() string {
	if !l.isText {
		return l.text
	}
	var quoted bytes.Buffer
	encoder := json.NewEncoder(&quoted)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(l.text) // a string can be encoded
	return strings.TrimSpace(quoted.String())
}

// hidden returns the change without its values.
func (c Change) hidden() Change { return Change{Action: c.Action, Name: c.Name, Note: "(hidden)"} }

// changedFields compares two documents field by field. Items of a list go by their names, if they have any.
func changedFields(was, next any) (all []Change) {
	old, now := map[string]leaf{}, map[string]leaf{}
	flatten(old, "", was)
	flatten(now, "", next)

	for _, path := range differing(old, now) {
		change := Change{Action: actionOf(old, now, path), Name: path}
		if strings.HasSuffix(path, orderOf) && !isReordered(old[path].text, now[path].text) {
			continue
		}
		all = append(all, change.withValues(old[path], now[path]))
	}
	return all
}

// withValues returns the change with its values, but without their secrets.
func (c Change) withValues(from, to leaf) Change {
	if isSecretField(c.Name) && (from.isText || to.isText || !isSwitch(from) || !isSwitch(to)) {
		return c.hidden()
	}
	from.text, to.text = secret.Mask(from.text), secret.Mask(to.text)
	if from == to {
		return c.hidden()
	}

	if strings.Contains(from.text+to.text, "\n") {
		c.Lines = changedLines(from.text, to.text)
	}
	if c.Lines == nil {
		c.From, c.To = from.String(), to.String()
	}
	return c
}

func isSwitch(l leaf) bool {
	return slices.Contains([]string{"", "true", "false", "null", "{}", "[]"}, l.text)
}

// lastName matches the last key of a path, or the name of the item that has a value: `env[DB_PASSWORD].value`.
var lastName = regexp.MustCompile(`\[([^\]]+)\]\.value$|([^.\[\]]+)(?:\[\d+\])*$`)

func isSecretField(path string) bool {
	match := lastName.FindStringSubmatch(path)
	return match != nil && !strings.HasSuffix(path, orderOf) && secret.IsName(match[1]+match[2])
}

// orderOf ends the path of the field that lists the names of a list's items.
const orderOf = " (order)"

// isReordered reports whether the names that two such lists share have changed their order.
func isReordered(was, next string) bool {
	shared := func(own, other string) []string {
		others := map[string]bool{}
		for name := range strings.SplitSeq(other, ", ") {
			others[name] = true
		}
		return slices.DeleteFunc(strings.Split(own, ", "), func(name string) bool { return !others[name] })
	}
	return !slices.Equal(shared(was, next), shared(next, was))
}

func flatten(flat map[string]leaf, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, below := range value {
			flatten(flat, strings.TrimPrefix(path+"."+key, "."), below)
		}
		if len(value) == 0 && path != "" {
			flat[path] = leaf{text: "{}"}
		}
	case []any:
		flattenList(flat, path, value)
	case string:
		flat[path] = leaf{text: value, isText: true}
	case nil:
		if path != "" {
			flat[path] = leaf{text: "null"}
		}
	default:
		flat[path] = leaf{text: fmt.Sprint(value)}
	}
}

func flattenList(flat map[string]leaf, path string, items []any) {
	if short, ok := inOneLine(items); ok {
		flat[path] = leaf{text: short}
		return
	}

	names := itemNames(items)
	for i, item := range items {
		flatten(flat, path+"["+names[i]+"]", item)
	}
	if len(names) > 1 && names[0] != "0" { // the order of named items can matter too, as that of init containers does
		flat[path+orderOf] = leaf{text: strings.Join(names, ", ")}
	}
}

// inOneLine returns a list of leaves as text.
func inOneLine(items []any) (string, bool) {
	var texts []string
	for _, item := range items {
		switch item := item.(type) {
		case map[string]any, []any:
			return "", false
		case string:
			if strings.Contains(item, "\n") {
				return "", false
			}
			texts = append(texts, leaf{text: item, isText: true}.String())
		default:
			texts = append(texts, fmt.Sprint(item))
		}
	}
	return "[" + strings.Join(texts, ",") + "]", true
}

// itemNames returns the items' paths, names or hosts if each has its own, and otherwise their numbers.
func itemNames(items []any) (names []string) {
	var numbers []string
	distinct := map[string]bool{}
	for i, item := range items {
		fields, _ := item.(map[string]any)
		for _, key := range []string{"path", "name", "host"} {
			if name, ok := fields[key].(string); ok {
				names, distinct[name] = append(names, name), true
				break
			}
		}
		numbers = append(numbers, fmt.Sprint(i))
	}

	if len(distinct) != len(items) {
		return numbers
	}
	return names
}
