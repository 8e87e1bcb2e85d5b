package config

import (
	"slices"

	"go.yaml.in/yaml/v4"
)

// ByPool parses a layer once, and returns it for each of its pools without the sections of the others. The key "" has the whole layer.
// Resolving the settings of all pools then takes time in step with their number.
func ByPool(l Layer) map[string]Layer {
	s := newSource(l)
	root, problems := l.root, l.problems
	if root == nil {
		root, problems = s.parse(l.Data)
	}
	if root == nil || len(problems) > 0 || root.Kind != yaml.MappingNode {
		return map[string]Layer{"": l}
	}

	l.root, l.lines = root, s
	all := map[string]Layer{}
	for at := 0; at+1 < len(root.Content); at += 2 {
		if root.Content[at].Value != poolsKey {
			continue
		}
		pools, _ := (&decoder{source: s}).entries(unalias(root.Content[at+1]), destination{}) // the whole layer reports its problems
		for _, pool := range pools {
			own := l
			own.root = new(*root)
			own.root.Content = slices.Clone(root.Content)
			own.root.Content[at+1] = &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{pool.key, pool.value}}
			all[pool.key.Value] = own
		}
	}
	all[""] = l
	return all
}
