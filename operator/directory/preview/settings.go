package preview

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"rekindle/agent/controlplane/addons/objects"
	"rekindle/internal/human"
	"rekindle/internal/secret"
	"rekindle/operator/directory"
)

// settings lists the settings of cluster.yaml that differ. It hides the files that are private.
func settings(was, next directory.Content) []Change {
	old, now := typedSettings(was), typedSettings(next)
	secret.Learn("", []any{old, now})
	changes := changedFields(old, now)

	private := slices.Concat(privateFiles(old), privateFiles(now))
	for i, c := range changes {
		_, variable, _ := strings.Cut("."+c.Name, ".env.")
		if secret.IsVariable(variable) || slices.Contains(private, c.Name) {
			changes[i] = c.hidden()
		}
		if atRegistration.MatchString(c.Name) && was.HasSettings() {
			changes[i].Note = human.Join(" ", changes[i].Note, "(for new Nodes only)")
		}
	}
	return changes
}

// atRegistration matches the settings that a kubelet applies only when it creates its Node.
var atRegistration = regexp.MustCompile(`(^|\.)node\.(labels|taints)\b`)

// privateFiles returns the fields with the content of a file that not every user of a node may read.
func privateFiles(settings any) (fields []string) {
	flat := map[string]leaf{}
	flatten(flat, "", settings)
	for name, value := range flat {
		if file, isMode := strings.CutSuffix(name, "].mode"); isMode && strings.HasSuffix(value.text, "0") {
			fields = append(fields, file+"].content")
		}
	}
	return fields
}

// typedSettings returns cluster.yaml with its values as they were typed: nodes read 1.10 as "1.10". It returns nil for a file that nodes
// cannot read. They also bound its size and its aliases.
func typedSettings(c directory.Content) any {
	if !c.Has(directory.ClusterFile) {
		return nil
	}

	var document yaml.Node
	data, err := c.ReadFile(directory.ClusterFile)
	if err != nil || yaml.Unmarshal(objects.ToUTF8(data), &document) != nil || len(document.Content) == 0 {
		return nil
	}
	budget := maxValues
	return asTyped(document.Content[0], &budget)
}

// maxValues bounds what aliases expand to. A file that nodes accept has fewer values.
const maxValues = 1 << 20

func asTyped(n *yaml.Node, budget *int) any {
	*budget--
	switch {
	case *budget < 0:
		return nil
	case n.Kind == yaml.AliasNode:
		return asTyped(n.Alias, budget)
	case n.Kind == yaml.MappingNode:
		return typedMapping(n, budget)
	case n.Kind == yaml.SequenceNode:
		items := []any{}
		for _, item := range n.Content {
			items = append(items, asTyped(item, budget))
		}
		return items
	case n.ShortTag() == "!!null":
		return nil
	case n.ShortTag() == "!!str":
		return n.Value
	}
	return typed(n.Value)
}

// typedMapping also resolves merge keys. The mapping's own keys win, and then the earlier merge.
func typedMapping(n *yaml.Node, budget *int) map[string]any {
	fields := map[string]any{}
	var merged []any
	for i := 0; i+1 < len(n.Content); i += 2 {
		value := asTyped(n.Content[i+1], budget)
		several, isList := value.([]any)
		switch {
		case n.Content[i].ShortTag() != "!!merge":
			fields[n.Content[i].Value] = value
		case isList:
			merged = append(merged, several...)
		default:
			merged = append(merged, value)
		}
	}

	for _, one := range merged {
		other, _ := one.(map[string]any)
		for key, value := range other {
			if _, own := fields[key]; !own {
				fields[key] = value
			}
		}
	}
	return fields
}
