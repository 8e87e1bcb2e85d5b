package rollout

import "slices"

// Pending names nodes that wait for a restart with another cause than a publication, such as a new authority.
type Pending struct {
	Count int      `json:"count"`
	Nodes []string `json:"nodes"` // the first few
}

// listPending records the workers that wait for such a restart. A node that is switched off needs none.
func (d *decision) listPending() {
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
	d.Restarts = Pending{Count: len(nodes), Nodes: nodes[:min(len(nodes), maxNext)]}
}

// PendingRestarts returns the servers and workers that wait for such a restart.
func (r Record) PendingRestarts() Pending {
	var servers []string
	for instance, report := range r.Servers {
		if report.Queued {
			servers = append(servers, instance)
		}
	}
	slices.Sort(servers)
	return Pending{Count: len(servers) + r.Restarts.Count, Nodes: append(servers, r.Restarts.Nodes...)}
}
