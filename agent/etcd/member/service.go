package member

import (
	"cmp"
	"context"
	"sync"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/maintenance"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// Settings are what the watch and the maintenance of etcd take from the configuration and the plan.
type Settings struct {
	Members []plan.Etcd
	Backup  config.EtcdBackup
	Replica config.EtcdReplica
}

// SettingsOf returns a node's settings.
func SettingsOf(n *node.Node) Settings {
	s := Settings{Members: n.Want.Etcd, Backup: n.Config.Etcd.Backup, Replica: n.Config.Etcd.Replica}
	s.Replica.Region = cmp.Or(s.Replica.Region, n.Config.AWS.Region)
	return s
}

// Lock waits until this node may disrupt etcd. done releases the lock.
type Lock func(ctx context.Context, what []string) (done func(context.Context, error) error, err error)

// watchEvery is how often the record is read while a member runs. A joining member has to wait until the others have learned its name.
const watchEvery = 2 * time.Second

// Run monitors the local members, and maintains the clusters that they lead, until ctx ends. etcd keeps running, and the next Run
// resumes the deltas from the store, as a new leader does.
func (m Local) Run(ctx context.Context, lock Lock) {
	cloud, reconciler, s := m.cloud, m.reconciler, m.settings
	running, stop := context.WithCancel(progress.WithWaits(context.WithoutCancel(ctx), m.Recorder))
	var loops sync.WaitGroup
	loops.Go(func() { m.watchReplica(running) })
	for _, member := range s.Members {
		if member.Name == "main" {
			loops.Go(func() { m.watchRestorable(running) })
		}
		if m.apiServer != "" {
			loops.Go(func() { m.relayWhileLearner(running, member) })
		}
		maintainer := m.maintainer(cloud, reconciler, member, s.Backup)
		maintainer.AcquireRestartLock = func(ctx context.Context) (func(context.Context, error) error, error) {
			return lock(ctx, []string{"etcd " + member.Name})
		}
		maintainer.OthersServe = m.OthersServe
		maintainer.StepAside = func(ctx context.Context) func() { return m.StepAside(ctx, "defragmentation of etcd "+member.Name) }
		loops.Go(func() { m.yieldToOldMasters(running, reconciler, member) })
		loops.Go(func() { m.reopen(running, reconciler, member) })
		loops.Go(func() { m.attend(running, member) })
		loops.Go(func() { maintainer.Run(running) })
		loops.Go(func() {
			reconciler.Watch(running, member, watchEvery, func(why string) {
				m.Logger.Info("applying again", "why", why)
				m.Resync()
			})
		})
	}

	<-ctx.Done()
	stop()
	loops.Wait()
	m.hasRun.Store(true)
}

func (m *Members) maintainer(cloud node.Cloud, reconciler *etcd.Reconciler, member plan.Etcd, c config.EtcdBackup) *maintenance.Maintainer {
	c.Interval = cmp.Or(c.Interval, config.Default().Etcd.Backup.Interval) // settings that 0.1.0 has saved on this disk may lack it
	return &maintenance.Maintainer{
		Member: member, Instance: cloud.Instance.ID, Config: c, Store: cloud.Records, Reconciler: reconciler,
		Dial: func(ctx context.Context, endpoints []peers.Endpoint) (*peers.Client, error) {
			return m.Dial(ctx, cloud.Instance.PrivateIPv4, member, endpoints)
		},
		Path: m.Host.Path, Recorder: m.Recorder, Logger: m.Logger,
	}
}

// ClearWarnings removes the warnings that outlast Run and depend on its settings.
func (m *Members) ClearWarnings(s Settings) {
	m.Recorder.Resolve(reasons.EtcdReplicaUnknown)
	for _, member := range s.Members {
		m.Recorder.Etcd(member.Name, func(e *status.Etcd) { e.Drill = nil })
	}
}
