package human

import (
	"encoding/json"
	"fmt"
	"strings"

	"sigs.k8s.io/yaml"
)

// YAML returns a value with the fields of its JSON. Any text keeps its exact value.
func YAML(value any) ([]byte, error) {
	data, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}

	var escaped strings.Builder
	for _, r := range string(data) {
		isControl := r >= 0x7f && r <= 0x9f // JSON leaves these as they are, and YAML's parser refuses them
		if isControl || r == 0xfeff || r == 0xfffe || r == 0xffff {
			fmt.Fprintf(&escaped, `\u%04x`, r)
		} else {
			escaped.WriteRune(r)
		}
	}
	return yaml.JSONToYAML([]byte(escaped.String()))
}
