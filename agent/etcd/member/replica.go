package member

import (
	"context"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/node"
	"rekindle/agent/reasons"
	"rekindle/agent/sleep"
	"rekindle/agent/store"
)

const (
	// replicaEvery is how often a member reads the replica's lineage, and so how long it may serve beside the cluster that replaced it.
	replicaEvery = time.Minute
	// replicaTimeout is how long a boot waits for each lineage of the replica, whose region may be the one that is down.
	replicaTimeout = 5 * time.Second
)

// watchReplica calls HeedReplica until ctx ends. The boot has made the first call, but not for settings that came later.
func (m *Members) watchReplica(ctx context.Context, cloud node.Cloud, reconciler *etcd.Reconciler, s Settings) {
	if m.hasRun.Load() {
		m.HeedReplica(ctx, cloud, reconciler, s)
	}
	for sleep.For(ctx, sleep.Jitter(replicaEvery)) == nil {
		m.HeedReplica(ctx, cloud, reconciler, s)
	}
}

// HeedReplica stops this node's members and fences its store, if the cluster has failed over to etcd.replica.
func (m *Members) HeedReplica(ctx context.Context, cloud node.Cloud, reconciler *etcd.Reconciler, s Settings) {
	name := store.Name(s.Replica.Store)
	if name == "" || name == reconciler.Store {
		return
	}

	records, err := node.OpenRecords(name, cloud.Clients.S3(s.Replica.Region), new(config.Config)) // a lineage has no KMS key of its own
	var warnings []string
	for _, member := range s.Members {
		fenced, failed := false, err
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, replicaTimeout)
			fenced, failed = reconciler.HeedReplica(ctx, records, name, member)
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
