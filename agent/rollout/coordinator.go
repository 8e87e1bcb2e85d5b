package rollout

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/etcd/member"
	"rekindle/agent/health/readiness"
	"rekindle/agent/node"
	"rekindle/agent/rollout/follower"
	"rekindle/agent/rollout/masters"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/agent/rollout/worker"
	"rekindle/agent/store"
	"rekindle/internal/human"
	"rekindle/internal/latest"
	"rekindle/internal/sleep"
)

// runningPath exists once the machine runs a publication. A reboot removes it.
const runningPath = "/run/rekindle/publication"

// Coordinator connects this node's Follower to the cluster. On a server it also decides the roll-outs.
type Coordinator struct {
	*node.Base
	Members  *member.Members
	Failures func(context.Context, *node.Node) []readiness.Failure
	// Evidence is Failures with the probes that could not be carried out.
	Evidence func(context.Context, *node.Node) []readiness.Failure
	Retired  func() bool // this master has stepped aside for its instance's end
	Follower *follower.Follower

	Current node.Latest // the node whose files were last put in place; the agent sets it
	// Stable is Current while this server runs its role's stable publication, and otherwise nil. During a store outage it carries
	// an error.
	Stable   node.Latest
	Addons   *latest.Value[string] // the ID of the publication whose add-ons the masters apply; "" until it is known
	Revision *latest.Value[uint32] // of the record, on servers

	wake   chan struct{}                      // makes the Follower step
	looked atomic.Pointer[assets.Publication] // the newest publication at the last look
	turn   store.ObservedLease                // the last observation of another node's lock
	queued atomic.Pointer[string]             // why a server has postponed a restart
	shown  follower.Status

	slowStore atomic.Bool // see record.SlowReadTimeout

	own      *latest.Value[record.NodeReport] // on a server: its report
	decider  masters.Decider                  // on a server
	nodeView atomic.Pointer[masters.NodeView] // on the leading master
	reporter worker.Reporter                  // on other nodes
}

// New returns the Coordinator of a node. The caller sets Members, Failures, Evidence and Retired.
func New(b *node.Base, machine follower.Machine) *Coordinator {
	r := &Coordinator{Base: b, wake: make(chan struct{}, 1), own: latest.New[record.NodeReport]()}
	r.Addons, r.Revision = latest.New[string](), latest.New[uint32]()
	r.looked.Store(new(assets.Publication))
	r.Follower = &follower.Follower{
		Machine: machine,
		Cluster: cluster{r.look, r.report, r.lock, r.settle},
		Memory:  memory.Read(b.Host),
		Logger:  b.Logger,
		Save:    func(ctx context.Context, m memory.Memory) error { return memory.Write(ctx, b.Host, m) },
		Show:    r.show,
		Ending:  b.Ending.Load,
	}
	r.reporter.Awaits, r.decider.Logger = r.Follower.Awaits, b.Logger
	return r
}

func (r *Coordinator) nudge() {
	select {
	case r.wake <- struct{}{}:
	default: // a step is pending already
	}
}

// Running reports whether the machine already runs a publication.
func (r *Coordinator) Running() bool {
	_, err := r.Host.Read(runningPath)
	return err == nil
}

// Run steps the Follower until ctx ends or the agent must restart. It is called once the first plan's files are in place.
func (r *Coordinator) Run(ctx context.Context) error {
	if r.current().isServer() {
		r.Spawn(r.decideLoop)
	}
	r.Spawn(r.listen)

	f := r.Follower
	defer f.Stop()
	for {
		_, changed, _ := r.OwnNode.Get()
		pause, err := f.Step(ctx)
		if err != nil {
			return err
		}
		if f.BeginRestart() {
			r.Resync()
		}

		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-changed:
		case <-time.After(pause):
		}
	}
}

// listenPause limits how often gossip makes a node read the store, since any node can claim to be a server.
const listenPause = 2 * time.Second

// listen notifies the Follower when a server announces another revision of the record.
func (r *Coordinator) listen(ctx context.Context) {
	heard := map[uint32]bool{r.Follower.Revision(): true}
	for {
		peers, changed, _ := r.Others.Get()
		now := map[uint32]bool{}
		for _, p := range peers {
			if p.IsLive() && p.Rollout != 0 {
				now[p.Rollout] = true
			}
		}

		news := maps.Clone(now)
		maps.DeleteFunc(news, func(revision uint32, _ bool) bool { return heard[revision] })
		if len(now) > 0 {
			heard = now
		}
		if len(news) > 0 {
			r.Follower.Notify(true)
			r.nudge()
			_ = sleep.About(ctx, listenPause) // the select below ends the loop
		}

		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// Complete is called after each boot and resync in which no part of the plan failed or was postponed.
func (r *Coordinator) Complete(ctx context.Context, n Local) {
	r.Follower.Up()
	if r.Follower.InTurn() {
		return
	}
	r.RecordRunning(ctx, n)
	if waiting := r.Follower.PendingRestart(); waiting != nil && len(watch.Essential(n.failures(ctx))) == 0 {
		r.Follower.EndRestart(waiting)
	}
}

// Resynced makes the node look for a publication. A healthy server also removes the mark of a failed restart.
func (r *Coordinator) Resynced(ctx context.Context) {
	if n := r.current(); !r.Follower.InTurn() && r.Healthy(ctx, n) == nil {
		if err := r.mark(ctx, n, ""); err != nil {
			r.Logger.Info("cannot mark this node healthy: other nodes keep waiting for it", "error", err)
		}
	}
	r.Follower.Notify(false)
	r.nudge()
}

// KeepApplied makes the publication that `run --once` has applied the node's own.
func (r *Coordinator) KeepApplied(ctx context.Context, n Local) error {
	m := r.Follower.Memory
	if m.Kept = n.objects.Publication(); m.Phase() != memory.PhaseReturned {
		m.Trial = nil
	}
	m.Earlier, m.Proof = nil, nil
	r.prune(ctx, n)
	return memory.Write(ctx, r.Host, m)
}

func (r *Coordinator) prune(ctx context.Context, n Local, keep ...string) {
	keep = slices.DeleteFunc(keep, func(id string) bool { return !n.objects.IsCached(id) }) // a new node has never run its way back
	if freed, err := n.objects.Prune(ctx, keep...); err != nil {
		r.Logger.Warn("cannot prune the asset cache", "error", err)
	} else if freed > 0 {
		r.Logger.Info("pruned the asset cache", "freed", human.Bytes(freed))
	}
}
