package readiness

import (
	"slices"

	"rekindle/agent/health/probe"
	"rekindle/agent/plan"
	"rekindle/agent/status"
)

// firstBackup is the name under which readiness waits for a backup.
const firstBackup probe.Name = "first backup"

// awaitBackup returns an obstacle while the agent waits for the first backup of main's generation. Package member ends that wait after a
// time limit, and warns if there is no backup. The result is Unknown, so it only delays a boot.
func (w *Watcher) awaitBackup() []Failure {
	hasMain := slices.ContainsFunc(w.want.Etcd, func(m plan.Etcd) bool { return m.Name == "main" })
	isSettled := func(e status.Etcd) bool { return e.Cluster == "main" && e.Restorable != "" }
	if !hasMain || slices.ContainsFunc(w.Recorder.Snapshot().Etcd, isSettled) {
		return nil
	}

	return []Failure{{
		Probe: firstBackup, Component: ComponentEtcd + "main", Unknown: true,
		Why: "the first backup of this generation is not in the store yet",
	}}
}
