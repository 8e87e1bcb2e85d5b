package record

import "slices"

// PendingRestarts names nodes that wait for a restart with another cause than a publication, such as a new authority.
type PendingRestarts struct {
	Count int      `json:"count"`
	Nodes []string `json:"nodes"` // the first few
}

// PendingRestarts returns the servers and workers that wait for a restart with another cause than a publication.
func (r Record) PendingRestarts() PendingRestarts {
	var servers []string
	for instance, report := range r.Servers {
		if report.Queued {
			servers = append(servers, instance)
		}
	}
	slices.Sort(servers)
	return PendingRestarts{Count: len(servers) + r.Restarts.Count, Nodes: append(servers, r.Restarts.Nodes...)}
}
