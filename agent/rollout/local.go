package rollout

import (
	"context"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/etcd/member"
	"rekindle/agent/health/readiness"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// Local is what the Coordinator needs of one state of this node. Only Coordinator.On makes one.
type Local struct {
	instance string
	limits   config.Rollout
	timeouts config.Timeouts
	backup   config.EtcdBackup
	storage  string // see versions.StorageOf
	objects  *assets.Store
	records  store.Store
	want     *plan.Plan
	runs     versions.Server
	live     *versions.Networks
	version  string   // of Kubernetes, in the plan
	revoked  []string // issuers and audiences

	downgrades bool // see node.Node

	// These read the plan, so they are called only when they are needed.
	members   func() member.Local
	api       func() node.API
	registers func() bool
	failures  func(context.Context) []readiness.Failure
	evidence  func(context.Context) []readiness.Failure

	storeOptions func() (assets.Options, error)
}

// On returns the state of a node for the Coordinator's other methods.
func (r *Coordinator) On(n *node.Node) Local {
	return Local{
		instance: n.Facts.Instance.ID, limits: n.Config.Rollout, timeouts: n.Config.Timeouts, backup: n.Config.Etcd.Backup,
		storage: versions.StorageOf(&n.Config), objects: n.Objects, records: n.Records,
		want: n.Want, runs: n.Runs, live: n.Live, version: n.Version, revoked: n.Config.Kubernetes.RevokedIssuers,
		downgrades: n.Downgrades,

		members:   func() member.Local { return r.Members.On(n) },
		api:       n.API,
		registers: n.Registers,
		failures:  func(ctx context.Context) []readiness.Failure { return r.Failures(ctx, n) },
		evidence:  func(ctx context.Context) []readiness.Failure { return r.Evidence(ctx, n) },

		storeOptions: func() (assets.Options, error) { return r.StoreOptions(n.Clients, &n.Config, node.CacheDir) },
	}
}

// current returns the node as it was last applied.
func (r *Coordinator) current() Local {
	n, _, _ := r.Current.Get()
	return r.On(n)
}

// isServer reports whether the node runs an API server or etcd, and so may write the records.
func (n Local) isServer() bool { return n.runs != (versions.Server{}) }
