package metrics

import (
	"slices"
	"strings"

	"rekindle/agent/status"
)

// dataEqual is the value of status.Etcd.Equal when all members hold the same data.
const dataEqual = "equal"

// collectEtcd sends one cluster's metrics. Label values are limited to its current members and to agent/etcd's decision rows and states.
func collectEtcd(out metricSink, e *status.Etcd, waits []status.Pending) {
	out.prefix, out.labels = out.prefix+"etcd_", []string{"etcd", e.Cluster}
	if l := e.Lineage; l != nil {
		out.gauge("lineage_unknown", "1 while the lineage cannot be read, 0 otherwise.", l.Unknown != "")
		if l.UID != "" {
			out.gauge("generation", "Generation of the lineage; it grows with every take-over, restore and rescue.", l.Generation)
			for _, state := range []string{"creating", "restoring", "rescuing", "running"} {
				out.gauge("lineage_state", "1 for the state that the lineage is in, 0 for the others.", l.State == state, "state", state)
			}
		}
	}
	if e.Row != "" {
		out.gauge("decision", "The decision that applies to the member, normally running; always 1.", 1, "row", e.Row)
		out.gauge("waiting", "1 while the member may not start until something changes, 0 otherwise.", e.Waits() || stepBlocked(e, waits))
	}
	roles := map[string]int{status.RoleVoter: 0, status.RoleLearner: 0}
	for _, m := range e.Members {
		roles[m.Role()]++
		out.gauge("member_lost", "1 for a member whose data is lost for good, 0 otherwise.", m.Lost != "", "member", m.Name)
	}
	for role, n := range roles {
		out.gauge("members", "How many members the lineage lists, by role: voter or learner.", n, "role", role)
	}
	aside := int64(0)
	for _, a := range e.Aside {
		aside += a.Bytes
	}
	out.gauge("aside_bytes", "Data of this node that was set aside.", aside)
	out.gauge("leads", "1 on the node whose member leads, 0 on the others.", e.Leads)
	if e.Leads {
		collectMembers(out, e)
		collectBackups(out, e)
	}
}

// stepBlocked reports whether the chosen step cannot run yet. agent/etcd then announces a wait named after the cluster.
func stepBlocked(e *status.Etcd, waits []status.Pending) bool {
	return slices.ContainsFunc(waits, func(wait status.Pending) bool { return wait.Name == "etcd "+e.Cluster })
}

// collectMembers sends the member metrics, which only the leader's node queries.
func collectMembers(out metricSink, e *status.Etcd) {
	for _, m := range e.Members {
		if m.Health == "" {
			continue
		}
		out.gauge("member_healthy", "Leader only: 1 for a healthy member, 0 otherwise.", m.Healthy(), "member", m.Name)
		if m.DBSize > 0 {
			out.gauge("db_bytes", "Leader only: size of the member's database, which the quota counts.", m.DBSize, "member", m.Name)
			out.gauge("db_in_use_bytes", "Leader only: size that the member's database would have after defragmentation.", m.InUse, "member", m.Name)
		}
		if m.Quota > 0 {
			out.gauge("quota_bytes", "Leader only: size of the database at which the member takes no more writes.", m.Quota, "member", m.Name)
		}
	}
	alarms := map[string]int{"NOSPACE": 0, "CORRUPT": 0}
	for _, alarm := range e.Alarms {
		kind, _, _ := strings.Cut(alarm, " ")
		if _, known := alarms[kind]; !known {
			kind = "other"
		}
		alarms[kind]++
	}
	for kind, n := range alarms {
		out.gauge("alarms", "Leader only: how many alarms of this kind are raised: NOSPACE, CORRUPT or other.", n, "alarm", kind)
	}
	if e.Equal == dataEqual || e.Differs() {
		out.gauge("data_equal", "Leader only: 1 if all members hold the same data, 0 if they differ.", e.Equal == dataEqual)
	}
	out.gauge("data_compared_timestamp_seconds", "Leader only: when the members' data was last compared.", e.Compared)
}

// collectBackups sends the metrics for backups, deltas and test restores.
func collectBackups(out metricSink, e *status.Etcd) {
	if b := e.Backup; b != nil {
		out.gauge("backup_failed", "Leader only: 1 if the last attempt at a full backup failed, 0 otherwise.", b.Failed != "")
		out.gauge("backups", "Leader only: how many complete backups are in the store.", b.Count)
		if b.Interval > 0 {
			out.gauge("backup_interval_seconds", "Leader only: the longest time between two full backups; absent if backups are off.", b.Interval)
		}
		if b.ID != "" {
			out.gauge("backup_timestamp_seconds", "Leader only: when the newest backup of this generation was taken.", b.Taken)
			out.gauge("backup_revision", "Leader only: the revision of the newest backup.", b.Revision)
			out.gauge("backup_size_bytes", "Leader only: size of the database in the newest backup.", b.Size)
			out.gauge("backup_stored_bytes", "Leader only: size of the newest backup in the store.", b.Stored)
		}
	}
	if d := e.Delta; d != nil {
		out.gauge("delta_failed", "Leader only: 1 if the last delta could not be stored, 0 otherwise.", d.Failed != "")
		if d.Reaches > 0 {
			out.gauge("delta_revision", "Leader only: the revision up to which everything is in the store.", d.Reaches)
		}
		out.gauge("delta_held_bytes", "Leader only: size of the changes that are not in the store yet.", d.Held)
		out.gauge("delta_proved_timestamp_seconds", "Leader only: everything written before this time is in the store.", d.Proved)
	}
	if d := e.Drill; d != nil {
		out.gauge("drill_timestamp_seconds", "Leader only: when the last test restore ran.", d.At)
		out.gauge("drill_failed", "Leader only: 1 if the last test restore failed, 0 otherwise.", d.Failed != "")
		out.gauge("drill_seconds", "Leader only: how long the last test restore took.", d.Seconds)
	}
}
