package preview

import (
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/plan"
	"rekindle/internal/human"
	"rekindle/internal/released"
	"rekindle/operator/directory"
)

// OlderAgents returns a warning for each version of the nodes' agents that is older than own, and may lack a setting of next.
func OlderAgents(next directory.Content, agents []string, own string) (warnings []string) {
	keys := keysOf(next)
	for _, agent := range slices.Compact(slices.Sorted(slices.Values(agents))) {
		if agent == "" || !released.IsOlder(agent, own) {
			continue
		}

		unknown := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return released.HasSetting(agent, key) })
		if released.IsOlder(agent, "0.2.0") {
			unknown = append(unknown, newerValues(next)...)
		}
		if len(unknown) > 0 {
			warnings = append(warnings, fmt.Sprintf("some nodes run rekindle %s, which may not know %s: if so, they cannot take "+
				"this publication, and neither can new nodes of their AMI; upgrade the agents first (docs/guides/upgrade-agent.md)",
				human.OneLine(agent), strings.Join(unknown, ", ")))
		}
	}
	return warnings
}

// newerValues names the values in c that need 0.2.0, although their keys are older.
func newerValues(c directory.Content) (names []string) {
	settings := c.Config("master", "").Readable
	if slices.ContainsFunc(settings.Access.Pods, config.PodRole.IsByName) {
		names = append(names, "a role's name in access.pods")
	}

	_, isSet := settings.Env["VPC_ID"]
	asksForVPC := func(path string) bool {
		text, _ := c.ReadFile(path) // a check has reported the error
		return plan.Placeholders(string(text))["VPC_ID"] > 0 && !plan.KeepsPlaceholders(string(text))
	}
	if !isSet && slices.ContainsFunc(c.Addons(), asksForVPC) {
		names = append(names, "%%VPC_ID%% in an add-on")
	}
	return names
}

// keysOf returns the fields that cluster.yaml sets, also in its sections.
func keysOf(c directory.Content) []string {
	c.Overrides = nil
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
