package preview

import (
	"encoding/json"
	"fmt"
	"strings"

	"sigs.k8s.io/yaml"

	"rekindle/internal/log"
	"rekindle/operator/directory"
)

// maxValue is the length up to which a setting's value is shown.
const maxValue = 100

// settings lists the settings of cluster.yaml that differ.
func settings(was, next directory.Content) (lines []string) {
	old, now := flatSettings(was), flatSettings(next)
	for _, path := range differing(old, now) {
		sign, value := mark(old, now, path), old[path]+now[path]
		if sign == "~" {
			value = old[path] + " -> " + now[path]
		}
		if len(value) > maxValue || strings.Contains(value, `\n`) {
			lines = append(lines, sign+" "+path)
			continue
		}
		lines = append(lines, fmt.Sprintf("%s %s: %s", sign, path, log.Redact(value)))
	}
	return lines
}

// flatSettings returns each value in cluster.yaml by its path. A file that cannot be parsed has none.
func flatSettings(c directory.Content) map[string]string {
	flat := map[string]string{}
	if !c.Has(directory.ClusterFile) {
		return flat
	}

	var all map[string]any
	if data, err := c.ReadFile(directory.ClusterFile); err == nil && yaml.Unmarshal(data, &all) == nil {
		flatten(flat, "", all)
	}
	return flat
}

func flatten(flat map[string]string, path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, below := range value {
			flatten(flat, strings.TrimPrefix(path+"."+key, "."), below)
		}
		return
	case []any:
		if named := byName(value); len(named) > 0 {
			for name, item := range named {
				text, _ := json.Marshal(item) // it was decoded from JSON
				flat[path+"["+name+"]"] = string(text)
			}
			return
		}
	}
	text, _ := json.Marshal(value) // it was decoded from JSON
	flat[path] = string(text)
}

// byName returns a list's items by their path, name or host, or nil unless each has its own.
func byName(items []any) map[string]any {
	named := map[string]any{}
	for _, item := range items {
		fields, _ := item.(map[string]any)
		for _, key := range []string{"path", "name", "host"} {
			if name, ok := fields[key].(string); ok {
				named[name] = item
				break
			}
		}
	}
	if len(named) != len(items) {
		return nil
	}
	return named
}
