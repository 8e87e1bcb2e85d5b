package preview

import (
	"fmt"
	"slices"
	"strings"

	"rekindle/internal/human"
	"rekindle/internal/released"
	"rekindle/operator/directory"
)

// OlderAgents returns a warning for each version of the nodes' agents that is older than own, if next has a setting that the last
// release lacks. It leaves out the unsupported versions, which get a warning of their own.
func OlderAgents(next directory.Content, agents []string, own string) (warnings []string) {
	unknown := slices.DeleteFunc(keysOf(next), released.HasSetting)
	if len(unknown) == 0 {
		return nil
	}

	for _, agent := range slices.Compact(slices.Sorted(slices.Values(agents))) {
		if agent == "" || !released.IsOlder(agent, own) || released.IsUnsupported(agent) {
			continue
		}
		warnings = append(warnings, fmt.Sprintf("some nodes run rekindle %s, which may not know %s: if so, they cannot take "+
			"this publication, and neither can new nodes of their AMI; upgrade the agents first (docs/guides/upgrade-agent.md)",
			human.OneLine(agent), strings.Join(unknown, ", ")))
	}
	return warnings
}

// keysOf returns the fields that cluster.yaml sets, also in its sections.
func keysOf(c directory.Content) []string {
	c.UserData = directory.UserData{}
	top := c.Config("", "")
	keys := top.Fields()
	for _, role := range top.Sections.Roles {
		keys = append(keys, c.Config(role, "").Fields()...)
	}
	for _, pool := range top.Sections.Pools {
		keys = append(keys, slices.DeleteFunc(c.Config("", pool).Fields(), func(key string) bool { return key == "pool" })...)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}
