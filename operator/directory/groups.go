package directory

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"rekindle/agent/config"
	"rekindle/agent/controlplane/addons/objects"
)

// Group is one Auto Scaling group with its user-data.
type Group struct {
	Role, Pool string
	Layers     []config.Layer
}

// ParseGroups reads what `terraform output -json user_data` prints: the user-data of each group, by name.
func ParseGroups(file string, data []byte) (all []Group, err error) {
	var userData map[string]string
	if err := json.Unmarshal(objects.ToUTF8(data), &userData); err != nil || len(userData) == 0 {
		return nil, fmt.Errorf("%s: is not the module's user-data: write it with `terraform output -json user_data`", file)
	}

	for _, name := range slices.Sorted(maps.Keys(userData)) {
		layers, _, problems := config.Read("the user-data of "+name, []byte(userData[name]))
		if err := problems.Err(); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		own := config.Resolve(layers...).Readable
		if own.Role == "" {
			return nil, fmt.Errorf("%s: the user-data of %s sets no role: give such a file with --config", file, name)
		}
		all = append(all, Group{Role: own.Role, Pool: own.Pool, Layers: layers})
	}
	return all, nil
}

// group returns the user-data of the nodes of a role and a pool.
func (c Content) group(role, pool string) (layers []config.Layer, exists bool) {
	at := slices.IndexFunc(c.Groups, func(g Group) bool { return g.Role == role && g.Pool == pool })
	if at < 0 {
		return nil, false
	}
	return c.Groups[at].Layers, true
}

// HasNodes reports whether nodes of a kind may run. Without the groups, any role may be in any pool that has a section.
func (c Content) HasNodes(k Kind) bool {
	if _, exists := c.group(k.Role, k.Pool); len(c.Groups) > 0 {
		return exists
	}
	return k.Pool == "" || slices.Contains(c.Config("", "").Sections.Pools, k.Pool)
}

// HasRole reports whether the cluster has nodes of a role. If neither the groups nor the masters tell, the built-in roles without a kubelet
// count only if the content mentions them.
func (c Content) HasRole(role string) bool {
	switch {
	case len(c.Groups) > 0:
		return slices.ContainsFunc(c.Groups, func(g Group) bool { return g.Role == role })
	case c.RolesInUse != nil:
		return slices.Contains(c.RolesInUse, role)
	case role != "etcd" && role != "loadbalancer":
		return true
	}

	settings := c.Config("", "")
	hasOwnEtcd := role == "etcd" && len(settings.Readable.Etcd.Endpoints) > 0
	return hasOwnEtcd || slices.Contains(settings.Sections.Roles, role) || len(c.Below(RolesDir+"/"+role)) > 0
}
