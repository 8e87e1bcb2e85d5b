package convert

import (
	"slices"

	"sigs.k8s.io/yaml"
)

// publicKinds are the control plane's files that have no field for a credential.
var publicKinds = []string{
	"AdmissionConfiguration", "AuthenticationConfiguration", "AuthorizationConfiguration", "Policy",
}

// file puts a file on the nodes of a section. All nodes can read cluster.yaml, so it leaves a file
// of the masters to a person unless its kind is public.
func (c *converter) file(f *field, section place, path, mode, content string) {
	var object struct{ Kind string }
	isPublic := yaml.Unmarshal([]byte(content), &object) == nil && slices.Contains(publicKinds, object.Kind)
	if slices.Equal(section, masters) && !isPublic {
		c.person(f, "only masters have "+path+", and all nodes can read cluster.yaml: put it into roles.master.files if it has no "+
			"secret. Otherwise name it in `files` of the masters' user-data, with from:")
		return
	}

	c.add(f, section.at("files"), map[string]any{"path": path, "mode": mode, "content": content})
}
