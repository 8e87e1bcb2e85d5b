package member

import (
	"context"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

const (
	// replicaEvery is how often a member reads the replica's lineage, and so how long it may serve beside the cluster that replaced it.
	replicaEvery = time.Minute
	// replicaTimeout is how long a boot waits for each lineage of the replica, whose region may be the one that is down.
	replicaTimeout = 5 * time.Second
)

// watchReplica calls HeedReplica until ctx ends. The boot has made the first call, but not for settings that came later.
func (m Local) watchReplica(ctx context.Context) {
	if m.hasRun.Load() {
		m.HeedReplica(ctx)
	}
	for sleep.For(ctx, sleep.Jitter(replicaEvery)) == nil {
		m.HeedReplica(ctx)
	}
}

// HeedReplica stops this node's members and fences its store, if the cluster has failed over to etcd.replica.
func (m Local) HeedReplica(ctx context.Context) {
	name := store.Name(m.settings.Replica.Store)
	if name == "" || name == m.reconciler.Store {
		return
	}

	records, err := node.OpenRecords(name, m.cloud.Clients.S3(m.settings.Replica.Region), new(config.Config)) // a lineage has no KMS key of its own
	var warnings []string
	for _, member := range m.settings.Members {
		fenced, failed := false, err
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
			fenced, failed = m.reconciler.HeedReplica(ctx, records, name, member)
			cancel()
		}
		if fenced {
			m.Logger.Warn("the cluster has failed over to its replica", "etcd", member.Name, "store", name)
		}
		if failed != nil {
			warnings = []string{"etcd.replica: " + failed.Error()}
		}
	}
	m.Recorder.SetWarnings(reasons.EtcdReplicaUnknown, "", warnings...)
}
