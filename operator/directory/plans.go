package directory

import (
	"cmp"
	"reflect"

	"rekindle/agent/plan"
	"rekindle/operator/directory/offline"
	"rekindle/roles"
)

// Input returns what a node of one kind makes its plan from.
func (c Content) Input(k Kind) (plan.Input, error) {
	if c.Facts != nil {
		k.Role = cmp.Or(k.Role, c.Facts.Tags.Role)
	}
	settings := c.Config(k.Role, k.Pool)
	if err := settings.Problems.Err(); err != nil {
		return plan.Input{}, err
	}

	node := offline.Example()
	if region := settings.Config.AWS.Region; region != "" {
		node = offline.InRegion(node, region)
	}
	node = *cmp.Or(c.Facts, &node)
	node.Machine.Arch = k.Arch

	in, err := offline.Files{Facts: node, Role: k.Role, LoadRole: c.Role}.InputOf(*settings.Config)
	if err == nil && settings.Config.Kubernetes.Version == "" {
		in.Config.Kubernetes.Version = cmp.Or(c.kubeletVersion(), in.Config.Kubernetes.Version)
	}
	in.Manifest, in.Memo = c.Digests, planMemo
	return in, err
}

// Role returns a role with the content's overlay. The caller must not change it.
func (c Content) Role(name string) (roles.Role, error) {
	return remember(c.memo, roleKey(name), func() (roles.Role, error) { return roles.Load(roles.Builtin(), c.Roles, name) })
}

// Plan returns the plan of a node of one kind. The caller must not change it.
func (c Content) Plan(k Kind) (*plan.Plan, error) { return c.plan(k, c.Digests) }

// PlanWithoutPrograms is like Plan, but goes by the programs' names, so the content need not have them.
func (c Content) PlanWithoutPrograms(k Kind) (*plan.Plan, error) { return c.plan(k, nil) }

func (c Content) plan(k Kind, digests map[string]string) (*plan.Plan, error) {
	in, err := c.Input(k)
	if err != nil {
		return nil, err
	}

	in.Manifest = digests
	key := planKey{configKey: c.configKey(k.Role, k.Pool), arch: k.Arch, version: in.Config.Kubernetes.Version, facts: c.Facts,
		digests: reflect.ValueOf(digests).UnsafePointer()}
	return remember(c.memo, key, func() (*plan.Plan, error) { return plan.Make(in) })
}
