package machine

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/kubelet"
	"rekindle/internal/human"
)

// maxSummary limits how many changes summary names.
const maxSummary = 4

// summary names what a preview would restart, or else what it would change, and then the agent's changed settings.
func summary(preview apply.Report, settings []string) string {
	var restarts, others []string
	for _, change := range preview.Changes {
		switch {
		case change.Kind == "unit", change.Kind == "etcd":
			restarts = append(restarts, change.Name)
		case path.Dir(change.Name) == kubelet.ManifestDir:
			restarts = append(restarts, path.Base(change.Name))
		default:
			others = append(others, change.Name)
		}
	}

	names := restarts
	if len(names) == 0 {
		names = others
	}
	slices.Sort(names)
	machine := shortList(slices.Compact(names))
	if len(settings) == 0 {
		return cmp.Or(machine, "the agent")
	}
	return human.Join(", ", machine, "the agent ("+shortList(settings)+")")
}

// shortList joins the first maxSummary names, and counts the rest.
func shortList(names []string) string {
	if more := len(names) - maxSummary; more > 0 {
		names = append(names[:maxSummary:maxSummary], human.Thousands(more)+" more")
	}
	return strings.Join(names, ", ")
}
