package rollout

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/etcd/member"
	"rekindle/agent/health/readiness"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/versions"
	"rekindle/internal/human"
	"rekindle/internal/latest"
	"rekindle/internal/sleep"
)

// runningPath exists once the machine runs a publication. A reboot removes it.
const runningPath = "/run/rekindle/publication"

// Coordinator connects this node's Follower to the cluster. On a server it also keeps the record.
type Coordinator struct {
	*node.Base
	Members  *member.Members
	Failures func(context.Context, *node.Node) []readiness.Failure
	// Evidence is Failures with the probes that could not be carried out.
	Evidence func(context.Context, *node.Node) []readiness.Failure
	Retired  func() bool // this master has stepped aside for its instance's end
	Follower *Follower

	Current node.Latest // the node whose files were last put in place; the agent sets it
	// Stable is Current while this server runs its role's stable publication, and otherwise nil. It is in doubt during a store outage.
	Stable   node.Latest
	Addons   *latest.Value[string] // the ID of the publication whose add-ons the masters apply; "" until it is known
	Revision *latest.Value[uint32] // of the record, on servers

	wake   chan struct{}                      // makes the Follower step
	looked atomic.Pointer[assets.Publication] // the newest one at the last look
	turn   store.ObservedLease                // the last observation of another node's lock
	queued atomic.Pointer[string]             // why a server has postponed a restart
	shown  shown

	slowStore atomic.Bool // see slowRecordTimeout

	own    *latest.Value[Report] // on a server: its report
	keeper Keeper                // on a server
	led    atomic.Pointer[Led]   // on the leading master
	worker Worker                // on other nodes
}

// New returns the Coordinator of a node. The caller sets Members, Failures, Evidence and Retired.
func New(b *node.Base, machine Machine) *Coordinator {
	r := &Coordinator{Base: b, wake: make(chan struct{}, 1), own: latest.New[Report]()}
	r.Addons, r.Revision = latest.New[string](), latest.New[uint32]()
	r.looked.Store(new(assets.Publication))
	r.Follower = &Follower{Machine: machine, Cluster: cluster{r.look, r.report, r.lock, r.settle}, Memory: readMemory(b.Host), Logger: b.Logger,
		Save: func(ctx context.Context, m Memory) error { return writeMemory(ctx, b.Host, m) }, show: r.show, ending: b.Ending.Load}
	r.worker.Follower, r.keeper.Logger = r.Follower, b.Logger
	return r
}

// cluster implements Cluster with functions: see LockFunc.
type cluster struct {
	look   func(context.Context, string) (View, error)
	report func(context.Context, Report, View) Answer
	lock   func(context.Context, string) (func(), error)
	settle func(context.Context, ...string) error
}

func (c cluster) Look(ctx context.Context, unless string) (View, error) { return c.look(ctx, unless) }
func (c cluster) Report(ctx context.Context, r Report, v View) Answer   { return c.report(ctx, r, v) }
func (c cluster) Lock(ctx context.Context, what string) (func(), error) { return c.lock(ctx, what) }
func (c cluster) Settle(ctx context.Context, keep ...string) error      { return c.settle(ctx, keep...) }

func (r *Coordinator) nudge() {
	select {
	case r.wake <- struct{}{}:
	default: // one is already pending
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
		r.Spawn(r.keepRecord)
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
		if waiting := f.restart.Load(); waiting != nil && waiting.answer.Load().Granted && !waiting.begun.Swap(true) {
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
	heard := map[uint32]bool{r.Follower.revision(): true}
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
	if waiting := r.Follower.restart.Load(); waiting != nil && len(essential(n.failures(ctx))) == 0 {
		r.Follower.restart.CompareAndSwap(waiting, nil)
	}
}

// Resynced makes the node look for a publication, and end what a failed restart has left behind.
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
	if m.Kept = n.objects.Publication(); m.phase() != PhaseReturned {
		m.Trial = nil
	}
	m.Earlier, m.Doubt = nil, nil
	r.prune(ctx, n)
	return writeMemory(ctx, r.Host, m)
}

func (r *Coordinator) prune(ctx context.Context, n Local, keep ...string) {
	keep = slices.DeleteFunc(keep, func(id string) bool { return !n.objects.IsCached(id) }) // a new node has never run its way back
	if freed, err := n.objects.Prune(ctx, keep...); err != nil {
		r.Logger.Warn("cannot prune the asset cache", "error", err)
	} else if freed > 0 {
		r.Logger.Info("pruned the asset cache", "freed", human.Bytes(freed))
	}
}

// Accepted returns the ID of the publication that this node runs, or "".
func (r *Coordinator) Accepted() string {
	r.Follower.mu.Lock()
	defer r.Follower.mu.Unlock()
	return r.Follower.Memory.accepted().ID
}

// Refuses reports whether this node has gone back from a publication.
func (r *Coordinator) Refuses(id string) bool {
	r.Follower.mu.Lock()
	defer r.Follower.mu.Unlock()
	return r.Follower.Memory.refuses(id)
}

// ReadView reads the record for a node that has read the newest publication, if objects is not nil. A record that the node may not read
// counts as empty.
func ReadView(ctx context.Context, objects *assets.Store, records store.Records) (v View, err error) {
	if objects != nil {
		v.Newest, v.Stale = objects.Publication(), objects.State().Stale != ""
	}

	limit := 2 * readRecordTimeout
	if objects != nil && !v.Stale { // the store has just answered, so it is slow at worst
		limit = slowRecordTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	v.Record, err = Read(ctx, records)
	if aws.Denied(err) || errors.Is(err, versions.ErrDamaged) {
		return v, nil
	}
	return v, err
}

// look implements Cluster.Look.
func (r *Coordinator) look(ctx context.Context, unless string) (View, error) {
	n := r.current()
	options, err := n.storeOptions()
	if err != nil {
		return View{}, err
	}
	opening, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	objects, err := assets.Open(opening, options)

	if reason, _ := reasons.Of(err); err != nil && reason != reasons.StoreUnreachable && ctx.Err() == nil {
		r.Recorder.SetWarnings(reasons.ManifestStale, "run `rekindle publish` again", "the newest manifest is unusable: "+reasons.Message(err))
	}
	switch {
	case err != nil:
		return View{}, err
	case objects.State().Stale != "":
		r.Recorder.SetWarnings(reasons.ManifestStale, "", objects.State().Stale)
		return View{}, errors.New(objects.State().Stale)
	}
	r.Recorder.Resolve(reasons.ManifestStale)
	r.looked.Store(new(objects.Publication()))

	if id := objects.Publication().ID; id == unless || id == "" {
		return View{Newest: objects.Publication()}, nil
	}
	view, err := ReadView(ctx, objects, n.records)
	r.NoteAddons(view.Record)
	return view, err
}

// report implements Cluster.Report.
func (r *Coordinator) report(ctx context.Context, own Report, v View) Answer {
	n := r.current()
	if n.isServer() {
		own.Queued = r.queued.Load() != nil
		if was, _, _ := r.own.Get(); !reflect.DeepEqual(was, own) {
			r.own.Set(own, nil)
		}
		return r.keeper.Answer(own.Request)
	}

	l := Link{Name: n.want.Node, Registers: n.registers(), Patience: n.timeouts.Turn, Records: n.records}
	l.Own, _, l.OwnError = r.OwnNode.Get()
	l.Patch = func(ctx context.Context, name string, patch object) error {
		client, err := r.Client(n.api(), kube.NodeConfig)
		if err != nil {
			return err
		}
		return liveNodes{client}.Patch(ctx, name, patch)
	}
	return r.worker.Report(ctx, l, own, v)
}

// lock implements Cluster.Lock. The node stays marked as restarting until it settles.
func (r *Coordinator) lock(ctx context.Context, what string) (func(), error) {
	n := r.current()
	if !n.isServer() {
		return func() {}, nil
	}

	lock := r.newLock(n)
	if r.Follower.sparesEtcd {
		lock.others = func(ctx context.Context) error { return r.checkRollout(ctx, n) }
	}
	release, _, err := lock.acquire(ctx, what)
	return func() {
		if err := lock.unlock(ctx, release); err != nil {
			r.Logger.Warn("cannot release the restart lock", "error", err)
		}
	}, err
}

// settle implements Cluster.Settle.
func (r *Coordinator) settle(ctx context.Context, keep ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	n := r.current()
	err := node.WriteDurably(ctx, r.Host, runningPath, []byte(n.objects.Publication().ID+"\n"), 0o644)
	err = errors.Join(err, r.Host.Remove(releasedTrialPath), r.Host.Remove(releasedKeptPath))
	r.prune(ctx, n, keep...)
	if !n.isServer() {
		return err
	}

	r.RecordRunning(ctx, n)
	if unhealthy := r.Healthy(ctx, n); unhealthy != nil {
		return fmt.Errorf("other servers keep waiting for this one: %w", unhealthy)
	}
	return errors.Join(err, r.mark(ctx, n, ""), r.recordHeld(ctx, n))
}
