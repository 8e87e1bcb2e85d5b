package convert

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"rekindle/internal/human"
)

// hasHook reports whether one of the hooks has the name of another, which it then overrides.
func hasHook(hooks []*field, other *field) bool {
	name := other.get("name").String()
	return name != "" && slices.ContainsFunc(hooks, func(hook *field) bool { return hook.get("name").String() == name })
}

// findGroupHooks sets c.groupHooks. A section of cluster.yaml cannot take a unit away.
func (c *converter) findGroupHooks(spec *field, groups []*field) {
	for _, hook := range spec.get("hooks").items() {
		if slices.ContainsFunc(groups, func(g *field) bool { return hasHook(g.get("spec.hooks").items(), hook) }) {
			c.groupHooks = append(c.groupHooks, hook)
			c.carry(hook, "the units of each group that does not override it")
		}
	}
}

// kopsHooks converts the hooks of the cluster, or of a group (nodeup/pkg/model/hooks.go).
func (c *converter) kopsHooks(hooks []*field, section place) {
	for i, hook := range hooks {
		if hook.get("disabled").isTrue() && hasHook(c.groupHooks, hook) {
			c.carry(hook, section.at("units").String()+", which lacks the cluster's hook")
		}
		c.kopsHook(hook, fmt.Sprint("kops-hook-", i, human.When(section != nil, "-ig")), section)
	}

	for _, hook := range c.groupHooks {
		if section != nil && !hasHook(hooks, hook) {
			c.kopsHook(hook.unclaimedCopy(), "", section)
		}
	}
}

func (c *converter) kopsHook(hook *field, name string, section place) {
	section, needed := kopsSection(hook, section)
	name = cmp.Or(hook.get("name").String(), name)
	if !slices.Contains([]string{".service", ".timer", ".mount", ".socket", ".path", ".target"}, path.Ext(name)) {
		name += ".service"
	}

	switch {
	case !needed:
		c.skip(hook, "no node has its role")
	case hook.get("disabled").isTrue():
		c.person(hook, "it stops a unit of the old image: if the new AMI has that too, add it to `units` with state: stopped")
	case hook.get("execContainer") != nil:
		c.person(hook, "it runs a container: make a DaemonSet or one of `staticPods` of it")
	case slices.Equal(section, masters):
		c.person(hook, "masters have it, and all nodes can read cluster.yaml: write it as one of roles.master.units, without its secrets")
	default:
		c.add(hook, section.at("units"), map[string]any{"name": name, "content": hookUnit(hook, name)})
	}
}

// hookUnit returns the unit that nodeup would write.
func hookUnit(hook *field, name string) string {
	content := hook.get("manifest").String()
	if hook.get("useRawManifest").isTrue() {
		return content
	}

	head := "[Unit]\nDescription=Kops Hook " + name + "\n"
	for _, unit := range hook.get("requires").texts() {
		head += "Requires=" + unit + "\n"
	}
	for _, unit := range hook.get("before").texts() {
		head += "Before=" + unit + "\n"
	}
	return head + "\n[Service]\n" + strings.TrimSpace(content) + "\n"
}
