package support

import (
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"rekindle/internal/secret"
)

// freeText are the keys of the configuration below which operators write what they like. No name tells a secret there.
var freeText = []string{"env", "content", "dropIns", "patch", "staticPods"}

// addConfig adds a configuration without its comments, its free text and its secrets. One that cannot be parsed is left out.
func (a *Archive) addConfig(name string, data []byte) {
	var settings map[string]any
	if yaml.Unmarshal(data, &settings) != nil {
		a.Add(name, nil, errors.New("it is not plain YAML, so its secrets cannot be removed"))
		return
	}

	secret.Learn("", settings)
	data, err := yaml.Marshal(masked(settings, false))
	a.Add(name, data, err)
}

// masked returns a value with its hidden parts masked.
func masked(value any, hidden bool) any {
	below := func(key string, value any) any {
		return masked(value, hidden || secret.IsName(key) || slices.Contains(freeText, key))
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
			v[i] = masked(v[i], hidden)
		}
	default:
		if hidden {
			return secret.Hidden
		}
	}
	return value
}
