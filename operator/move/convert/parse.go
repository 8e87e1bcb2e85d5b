package convert

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/config/pasted"

	"rekindle/internal/human"
)

// Limits on one file. A cluster with 500 instance groups has about 20,000 values.
const (
	MaxFile   = 8 << 20 // bytes
	maxValues = 200_000 // after aliases are expanded
	maxDepth  = 100
	maxKeys   = 5_000 // in one mapping
)

// bareTemplate matches a value that begins with {{, which YAML takes for a mapping.
var bareTemplate = regexp.MustCompile(`(?m)(: +|^ *- +)(\{\{[^'\r\n]*?)[ \t]*(\r?)$`)

// parse returns a file's documents. It unwraps the lists and ConfigMaps in which kops and kubectl print them.
func parse(f File) ([]*field, error) {
	if len(f.Data) > MaxFile {
		return nil, fmt.Errorf("%s: larger than %d MiB: is it the right file?", f.Name, MaxFile>>20)
	}

	documents, err := new(parser).documents(f.Data)
	if err != nil && bareTemplate.Match(f.Data) {
		documents, err = new(parser).documents(bareTemplate.ReplaceAll(f.Data, []byte("$1'$2'$3")))
	}
	switch {
	case err != nil && bytes.Contains(f.Data, []byte("{{")):
		return nil, fmt.Errorf("%s: %w. If it is a template, render it first", f.Name, err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", f.Name, err)
	case len(documents) == 0:
		return nil, fmt.Errorf("%s: it is empty", f.Name)
	}
	return documents, nil
}

type parser struct{ values int }

func (p *parser) documents(data []byte) (all []*field, err error) {
	loader, err := yaml.NewLoader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}

	for {
		var node yaml.Node
		err := loader.Load(&node)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if syntax, ok := errors.AsType[*yaml.LoadError](err); ok {
			if line := pasted.NoBreakSpace(strings.Split(string(data), "\n"), syntax.Mark.Line); line > 0 {
				return nil, fmt.Errorf("line %d: %s: %s", line, pasted.Message, pasted.Remedy)
			}
			return nil, fmt.Errorf("line %d: not YAML: %s: check the quotes, and indent with spaces", syntax.Mark.Line, syntax.Message)
		}
		if err != nil {
			return nil, fmt.Errorf("not YAML: %w", err)
		}
		if len(node.Content) == 0 {
			continue
		}

		root, err := p.field(node.Content[0], 0)
		if err != nil {
			return nil, err
		}
		found, err := p.unwrap(root)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
}

// embedded are the keys under which kubeadm's ConfigMaps hold its configuration.
var embedded = []string{"ClusterConfiguration", "kubelet", "config.conf"}

func (p *parser) unwrap(root *field) (all []*field, err error) {
	kind := root.get("kind").String()
	switch {
	case root.kind == null:
		return nil, nil
	case root.kind == list, strings.HasSuffix(kind, "List"):
		for _, item := range slices.Concat(root.items(), root.get("items").items()) {
			found, err := p.unwrap(item)
			if err != nil {
				return nil, err
			}
			all = append(all, found...)
		}
		return all, nil
	case root.kind != mapping:
		return nil, errors.New("it is not a configuration in YAML or JSON")
	}

	for _, key := range embedded {
		if inner := root.get("data").child(key); kind == "ConfigMap" && inner != nil {
			return p.documents([]byte(inner.String()))
		}
	}
	root.rename(human.Join("/", kind, human.When(kind != "Cluster", root.get("metadata.name").String())))
	return []*field{root}, nil
}

var kinds = map[string]kind{"!!null": null, "!!bool": boolean, "!!int": number, "!!float": number}

// oldBoolean matches the further booleans of YAML 1.1, which all three tools read.
var oldBoolean = regexp.MustCompile(`^([yYnN]|[yY]es|YES|[nN]o|NO|[oO]n|ON|[oO]ff|OFF)$`)

func (p *parser) field(node *yaml.Node, depth int) (*field, error) {
	if p.values++; p.values > maxValues || depth > maxDepth {
		return nil, fmt.Errorf("line %d: more than %d values, or %d levels: is it the right file?", node.Line, maxValues, maxDepth)
	}

	if node.Kind == yaml.ScalarNode && node.Style == 0 && oldBoolean.MatchString(node.Value) {
		return &field{kind: boolean, text: node.Value}, nil
	}

	switch node.Kind {
	case yaml.AliasNode:
		return p.field(node.Alias, depth+1)
	case yaml.MappingNode:
		return p.mapping(node, depth)
	case yaml.SequenceNode:
		f := &field{kind: list}
		for _, item := range node.Content {
			child, err := p.field(item, depth+1)
			if err != nil {
				return nil, err
			}
			f.children = append(f.children, child)
		}
		return f, nil
	}

	f := &field{kind: text, text: node.Value}
	if k, typed := kinds[node.ShortTag()]; typed {
		f.kind = k
	}
	return f, nil
}

func (p *parser) mapping(node *yaml.Node, depth int) (*field, error) {
	if len(node.Content) > 2*maxKeys {
		return nil, fmt.Errorf("line %d: more than %d keys: is it the right file?", node.Line, maxKeys)
	}

	f, has := &field{kind: mapping}, map[string]bool{}
	var merged []*field
	for pair := range slices.Chunk(node.Content, 2) {
		child, err := p.field(pair[1], depth+1)
		switch key := pair[0]; {
		case err != nil:
			return nil, err
		case key.Kind != yaml.ScalarNode:
			return nil, fmt.Errorf("line %d: a key is not text", key.Line)
		case key.ShortTag() == "!!merge":
			for _, source := range append(child.items(), child) {
				merged = append(merged, source.entries()...)
			}
		case has[key.Value]:
			return nil, fmt.Errorf("line %d: %.60q appears twice: keep one, or separate the documents with ---", key.Line, key.Value)
		default:
			child.key, has[key.Value] = key.Value, true
			f.children = append(f.children, child)
		}
	}

	for _, child := range merged {
		if !has[child.key] {
			f.children, has[child.key] = append(f.children, child), true
		}
	}
	return f, nil
}
