package config

import (
	"reflect"
	"strings"

	"rekindle/internal/secret"
)

// LearnSecrets makes secret.Mask hide the passwords and tokens that the configuration has. It should have none, but people put them into
// env and into URLs.
func (c *Config) LearnSecrets() {
	walk(reflect.ValueOf(*c), "", "", func(path string, v reflect.Value, _ reflect.StructTag) {
		if v.Kind() == reflect.String && v.Len() > 0 {
			path = listIndex.compiled().ReplaceAllString(path, "")
			secret.Learn(path[strings.LastIndex(path, ".")+1:], v.String())
		}
	})
	for name, value := range c.Env {
		if secret.IsVariable(name) && !strings.HasPrefix(value, "/") {
			secret.Learn("password", value)
		}
	}
	for _, pod := range c.StaticPods {
		secret.Learn("", pod)
	}
	for _, p := range c.Patches {
		secret.Learn("", p.Patch)
	}
}
