package bulletin

import (
	"fmt"
	"slices"
	"strings"

	"rekindle/internal/human"
	"rekindle/internal/released"
)

// Agents returns the versions of rekindle that the node runs or has counted.
func (b Bulletin) Agents() (versions []string) {
	if b.Status != nil {
		versions = append(versions, b.Status.Agent.Version)
	}
	for _, g := range b.groups() {
		versions = append(versions, g.Agent)
	}
	return versions
}

func (b Bulletin) groups() []Group {
	if b.NodeCounts == nil {
		return nil
	}
	return b.NodeCounts.Groups
}

// UnsupportedAgents returns one message about all nodes whose agent is older than the last release, or "". It takes the servers'
// bulletins by instance.
func UnsupportedAgents(servers map[string]Bulletin) string {
	var found []string
	namedRoles := map[string]bool{} // NodeCounts includes the servers again
	for instance, b := range servers {
		if b.Status != nil && released.IsUnsupported(b.Status.Agent.Version) {
			found = append(found, instance+" runs "+b.Status.Agent.Version)
			namedRoles[b.Status.Identity.Role] = true
		}
	}

	for _, b := range servers {
		for _, g := range b.groups() {
			if !released.IsUnsupported(g.Agent) || namedRoles[g.Role] {
				continue
			}
			for _, name := range g.Names {
				found = append(found, name+" runs "+g.Agent)
			}
			if len(g.Names) < g.Count {
				found = append(found, "nodes of the role "+g.Role+" run "+g.Agent)
			}
		}
	}
	if len(found) == 0 {
		return ""
	}

	slices.Sort(found)
	return fmt.Sprintf("this release works only with agents of %[1]s or later, but %[2]s: upgrade to %[1]s first, "+
		"by replacing those nodes from an AMI that has it (docs/guides/upgrade-agent.md)",
		released.LastVersion, human.OneLine(strings.Join(slices.Compact(found), ", ")))
}
