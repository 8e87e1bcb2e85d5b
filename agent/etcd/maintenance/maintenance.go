// Package maintenance maintains an etcd cluster from the leader's node: backups, deltas, restore drills and housekeeping. There is one
// leader at a time, so no work is done twice. When leadership moves, the work on this node stops and the next node resumes it from the
// store. The scheduled full backups are left to a follower's node, if there is one, and each node defragments its own member.
//
// No node relies on the leader's agent. Each compares its member's revision with the store's, and stores what is missing: see standin.go.
//
// A failing task never stops etcd or another task. The failure is reported and the task is retried.
package maintenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/peers"
	"rekindle/agent/plan"
	"rekindle/agent/status"
	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

// Maintainer maintains one etcd cluster. AcquireRestartLock and Recorder are optional, and so are OthersServe and StepAside together.
type Maintainer struct {
	Member     plan.Etcd
	Instance   string
	Config     config.EtcdBackup
	Store      store.Store
	Reconciler *etcd.Reconciler
	Dial       func(ctx context.Context, endpoints []peers.Endpoint) (*peers.Client, error)
	// Path maps a path on the node to the host path.
	Path func(path string) (string, error)
	// AcquireRestartLock waits until this node may disrupt the cluster; nil: no lock is needed.
	AcquireRestartLock func(ctx context.Context) (done func(context.Context, error) error, err error)
	// OthersServe reports whether the API can spare this master.
	OthersServe func(context.Context) bool
	// StepAside takes this master out of service for a defragmentation.
	StepAside func(context.Context) (back func())
	Recorder  *status.Recorder
	Logger    *slog.Logger

	tuning  tuning
	history pastTerms
	ending  standInState                    // of MakeUp
	free    func(dir string) (int64, error) // nil: query the file system
}

// tuning holds the intervals and limits that tests reduce. A zero field gets the production default.
type tuning struct {
	poll         time.Duration // between leadership checks; 2 s
	due          time.Duration // between listings of the backups, at most; 1 min
	late         time.Duration // how long a delta's upload may take before a follower stands in; 6 s
	retry        time.Duration // after a first failure; 5 s. It doubles
	housekeeping time.Duration // between two rounds of housekeeping; 1 min
	lockWait     time.Duration // how long a round waits for the restart lock; 1 min
	drill        time.Duration // between checks whether a drill is due, at most; 5 min
	asides       time.Duration // between checks of data that was set aside; 1 h
	compare      time.Duration // between two comparisons of hashes; 6 h
	held         int           // bytes that each of the two delta streams may buffer; 32 MiB
	spare        int64         // see peers.DefragPolicy
}

func (p tuning) complete() tuning {
	return tuning{
		poll: cmp.Or(p.poll, 2*time.Second), due: cmp.Or(p.due, time.Minute), retry: cmp.Or(p.retry, 5*time.Second),
		housekeeping: cmp.Or(p.housekeeping, time.Minute), lockWait: cmp.Or(p.lockWait, time.Minute), drill: cmp.Or(p.drill, 5*time.Minute),
		asides: cmp.Or(p.asides, time.Hour), compare: cmp.Or(p.compare, 6*time.Hour),
		held: cmp.Or(p.held, 32<<20), late: cmp.Or(p.late, 6*time.Second), spare: p.spare,
	}
}

// pastTerms is the state that a node carries from one term to the next. Terms never overlap.
type pastTerms struct {
	earlyBackups sleep.Pacer // rate-limits unscheduled full backups
	compared     time.Time
	equal        string // the result of the last comparison
}

// Run maintains the cluster whenever this node's member is the leader, and prunes data that was set aside here, until ctx ends.
func (c *Maintainer) Run(ctx context.Context) {
	c.tuning = c.tuning.complete()
	var group sync.WaitGroup
	defer group.Wait()
	group.Go(func() { c.asides(ctx) })
	group.Go(func() { c.watchRoom(ctx) })
	group.Go(func() { c.defragmentations(ctx) })
	group.Go(func() { c.deputise(ctx) })
	group.Go(func() { c.standIn(ctx) })
	group.Go(func() { c.takeOverFromForeigners(ctx) })
	if err := c.clearScratch(); err != nil {
		c.Logger.Warn("restore drill: cannot remove the files of an earlier drill", "etcd", c.Member.Name, "error", err)
	}
	for sleep.For(ctx, c.tuning.poll) == nil {
		term, err := c.checkLeadership(ctx)
		if err == nil && term != nil {
			err = errors.Join(term.run(ctx), term.client.Close())
			c.updateStatus(func(e *status.Etcd) { e.Leads = false })
		}
		if err != nil && ctx.Err() == nil {
			c.Logger.Info("etcd maintenance", "etcd", c.Member.Name, "error", err)
		}
	}
}

func (c *Maintainer) updateStatus(edit func(*status.Etcd)) {
	if c.Recorder != nil {
		c.Recorder.Etcd(c.Member.Name, edit)
	}
}

// leaderCheckTimeout is the timeout of one leadership check.
const leaderCheckTimeout = 30 * time.Second

// checkLeadership returns a term if this node's member reports that it is the leader and a quorum responds. Otherwise it returns nil.
func (c *Maintainer) checkLeadership(ctx context.Context) (*leaderTerm, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderCheckTimeout)
	defer cancel()
	record, _, err := c.Reconciler.RecentLineage(ctx, c.Member.Name, fenceFor)
	if err != nil || record == nil || record.State != etcd.Running || record.MovedTo != "" {
		return nil, err
	}
	mine := c.mine(record)
	if mine == nil {
		return nil, nil
	}
	t := &leaderTerm{Maintainer: c, record: record, mine: *mine, self: mine.Endpoint()}
	if t.client, err = c.Dial(ctx, []peers.Endpoint{t.self}); err != nil {
		return nil, err
	}
	health, err := t.client.Health(ctx, t.self)
	if err != nil || !health.IsLeader {
		return nil, errors.Join(err, t.client.Close())
	}
	view, err := t.client.View(ctx)
	if err == nil && view.ClusterID != health.ClusterID {
		err = fmt.Errorf("%s answered for the clusters %x and %x", t.self.Name, health.ClusterID, view.ClusterID)
	}
	if err != nil {
		return nil, errors.Join(err, t.client.Close())
	}
	t.cluster = view.ClusterID
	return t, nil
}

// mine returns the member on this instance, or nil if there is none that can be queried.
func (c *Maintainer) mine(record *etcd.Lineage) *etcd.Member {
	for i, m := range record.Members {
		if m.Instance == c.Instance && m.Lost == "" && m.ClientURL != "" {
			return &record.Members[i]
		}
	}
	return nil
}

// endpoints returns the endpoints of all members that may respond.
func endpoints(record *etcd.Lineage) []peers.Endpoint {
	var all []peers.Endpoint
	for _, m := range record.Members {
		if m.ClientURL != "" && m.Address != "" && m.Lost == "" {
			all = append(all, m.Endpoint())
		}
	}
	return all
}
