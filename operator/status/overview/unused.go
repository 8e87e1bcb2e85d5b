package overview

import (
	"slices"
	"time"

	"rekindle/agent/status"
)

// withoutUnusedEtcd drops the records of the events cluster if the servers no longer run it. Nobody updates its lineage then, so that would
// name ended instances for ever.
func (r Records) withoutUnusedEtcd(now time.Time) (_ Records, dropped bool) {
	const events = "events"
	for _, p := range r.Servers {
		n := r.nodeOf(p, p.At, now, p.lasts())
		if !n.reports() || len(p.Status.Etcd) == 0 {
			continue
		}
		if !n.Booted || slices.ContainsFunc(p.Status.Etcd, func(e status.Etcd) bool { return e.Cluster == events }) {
			return r, false
		}
		dropped = true
	}

	kept := slices.DeleteFunc(slices.Clone(r.Etcd), func(e EtcdRecords) bool { return dropped && e.Cluster == events })
	dropped, r.Etcd = len(kept) < len(r.Etcd), kept
	return r, dropped
}
