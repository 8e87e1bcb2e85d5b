package status

import (
	"slices"
	"time"
)

// Etcd applies edit to a cluster's status and updates its warnings.
func (r *Recorder) Etcd(cluster string, edit func(*Etcd)) {
	r.update(func(s *Status) {
		i := slices.IndexFunc(s.Etcd, func(e Etcd) bool { return e.Cluster == cluster })
		if i < 0 {
			i = len(s.Etcd)
			s.Etcd = append(s.Etcd, Etcd{Cluster: cluster})
		}
		e := &s.Etcd[i]
		was := deepCopy(*e, nil)
		edit(e)
		*e = sanitizedCopy(*e, etcdTextLimit) // copy, because the caller may still read the values it stored
		e.trackLeadership(was.Leads)
		e.keepIntervals(was.Backup, was.Delta)
		s.updateEtcdWarnings(e)
	})
}

// trackLeadership records when this node's member became leader, and clears the leader-only fields when it steps down. The new leader has
// fresher data, and a follower must not warn about stale values.
func (e *Etcd) trackLeadership(led bool) {
	switch {
	case e.Leads && !led:
		e.Led = time.Now()
	case !e.Leads && led:
		e.Led, e.Compared, e.Equal = time.Time{}, time.Time{}, ""
		e.Backup, e.Delta, e.Alarms = nil, nil, []string{}
		for i := range e.Members {
			m := &e.Members[i]
			m.Health, m.Version, m.DBSize, m.InUse, m.Quota = "", "", 0, 0, 0
		}
	}
}

// keepIntervals carries the intervals over, so that callers need not set them on every update.
func (e *Etcd) keepIntervals(backup *EtcdBackup, delta *EtcdDelta) {
	if e.Backup != nil && backup != nil && e.Backup.Interval == 0 {
		e.Backup.Interval = backup.Interval
	}
	if e.Delta != nil && delta != nil && e.Delta.Interval == 0 {
		e.Delta.Interval = delta.Interval
	}
}
