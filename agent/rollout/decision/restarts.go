package decision

import (
	"slices"

	"rekindle/agent/rollout/record"
)

// listRestarts records the workers that wait for a restart with another cause than a publication. A node that is switched off
// needs no restart.
func (d *decision) listRestarts() {
	if d.Workers == nil {
		return
	}

	var nodes []string
	for name, r := range d.Workers {
		if r.Request != nil && r.Request.AnyTime && !r.Silent {
			nodes = append(nodes, name)
		}
	}
	slices.Sort(nodes)
	d.Restarts = record.PendingRestarts{Count: len(nodes), Nodes: nodes[:min(len(nodes), record.MaxNext)]}
}
