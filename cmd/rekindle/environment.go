package main

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// agentEnvPath is the EnvironmentFile of the agent's unit.
const agentEnvPath = "/etc/rekindle/agent.env"

var assignment = regexp.MustCompile(`^\s*([A-Za-z_]\w*)\s*=\s*(?:"(.*)"|'(.*)'|(.*?))\s*$`)

// adoptAgentEnv lets a command on a node reach the store as the agent does, through its proxy. The shell's own variables win.
func adoptAgentEnv(file string) {
	data, _ := os.ReadFile(file) // most machines have none
	adopted := parseEnv(string(data))
	maps.DeleteFunc(adopted, func(name, _ string) bool { return name == storeVariable || isSet(name) })

	for name, value := range adopted {
		_ = os.Setenv(name, value) // it fails only for a value that systemd refuses too
	}
}

// isSet reports whether the shell has a variable. Those for proxies count in upper and in lower case.
func isSet(name string) bool {
	return slices.ContainsFunc(os.Environ(), func(variable string) bool {
		have, _, _ := strings.Cut(variable, "=")
		return strings.EqualFold(have, name)
	})
}

// parseEnv reads assignments, which may be quoted or continued (systemd.exec(5)). It keeps other backslashes.
func parseEnv(text string) map[string]string {
	all := map[string]string{}
	for line := range strings.Lines(strings.ReplaceAll(text, "\\\n", "")) {
		if parts := assignment.FindStringSubmatch(line); parts != nil {
			all[parts[1]] = strings.Join(parts[2:], "")
		}
	}
	return all
}
