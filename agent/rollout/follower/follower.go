// Package follower is a node's side of a roll-out. A Follower boots a publication, asks for a turn, tries the next publication, and
// goes back if that fails. The comment of package rollout has its states and rules.
package follower

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/health/readiness"
	"rekindle/agent/rollout/choice"
	"rekindle/agent/rollout/memory"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/watch"
	"rekindle/internal/sleep"
)

// Pauses before the Follower tries again what has failed. Shorter ones recover sooner from an outage, and send more requests during it.
const (
	firstRetry = 10 * time.Second
	lastRetry  = 10 * time.Minute
)

// Follower takes one node through publications. Each call of Step does what is due, and waits only for the Machine and the
// Cluster. The exported fields are required, except Show and Ending.
type Follower struct {
	Machine  Machine
	Cluster  Cluster
	Instance string
	Memory   memory.Memory
	Save     func(context.Context, memory.Memory) error
	Logger   *slog.Logger

	Show   func(Status) // gets the status after each step; it must not call the Follower
	Ending func() bool  // reports whether the instance is about to stop

	up             atomic.Bool             // the agent has applied its first plan
	inTurn         atomic.Bool             // the node tries a publication or goes back
	goesBack       atomic.Bool             // the node returns from a publication that has failed
	restartsFreely atomic.Bool             // the node is in a turn that covers any restart
	served         atomic.Bool             // see Trial.Served
	news           atomic.Int32            // how much to read in the store: see Notify
	restart        atomic.Pointer[Restart] // a restart for another cause than a publication

	mu   sync.Mutex
	self choice.Node
	view record.View
	owed int32 // news that could not be read yet
	boot boot

	health       watch.Watch
	found        []readiness.Failure // at the last check
	failures     []readiness.Failure // those in found that count
	lastAsked    time.Time           // when the node last checked whether the masters work
	lastSearched time.Time           // when the node last looked for a correction of a failing trial
	downSince    time.Time
	returned     bool // the kept publication has been applied again
	unlock       func()
	proving      watch.Watch // of the components that the pending proof needs

	next      nextChange
	answer    record.Answer
	unsettled bool

	looking, settling, returning sleep.Pacer
}

// What Notify asks for.
const (
	newsManifest = 1
	newsRecord   = 2
)

// Notify makes the next step read the store's manifest, and also the record if that has changed.
func (f *Follower) Notify(recordChanged bool) {
	f.news.Or(newsManifest)
	if recordChanged {
		f.news.Or(newsRecord)
	}
}

// InTurn reports whether the node tries a publication or goes back from one.
func (f *Follower) InTurn() bool { return f.inTurn.Load() }

// Awaits reports whether a request is for a turn that the node has not begun. It may be called only from within Step.
func (f *Follower) Awaits(request *record.Request) bool {
	return request != nil && (!f.InTurn() || request.Publication != f.Memory.Trial.Short())
}

// Step advances the node, and returns how soon the next step is due if nothing happens. Its only error is ErrRestart.
func (f *Follower) Step(ctx context.Context) (time.Duration, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.Ending != nil && f.Ending() {
		f.reportEnding(ctx)
		return 5 * time.Second, nil
	}

	watches := f.Memory.Trial != nil || f.Memory.Proof != nil || len(f.Memory.Earlier) > 0
	if watches || f.boot.underway || f.next.request != nil {
		f.check(ctx)
	}
	occupied, err := f.judge(ctx)
	f.prove(ctx)
	if err == nil && !occupied {
		err = f.prepareNewest(ctx)
	}
	if err != nil || ctx.Err() != nil {
		return 0, err
	}

	if f.unsettled && f.settling.Due(time.Now()) && !f.InTurn() {
		err := errors.Join(f.Save(ctx, f.Memory), f.Cluster.Settle(ctx, f.needed()...))
		f.unsettled = !f.settling.Record(err, firstRetry, firstRetry)
	}

	report := f.report()
	f.answer = f.Cluster.Report(ctx, report, f.view)
	if waiting := f.restart.Load(); waiting != nil && report.Request == waiting.request {
		waiting.answer.Store(new(f.answer))
	} else if f.answer.Granted && !occupied && f.next.request != nil {
		err = f.beginTrial(ctx)
	}
	f.showStatus()

	busy := f.boot.underway || f.InTurn() || f.answer.Granted
	if busy || f.provesFirstBoot() {
		return time.Second, err
	}
	return 5 * time.Second, err
}

// check observes the node's health.
func (f *Follower) check(ctx context.Context) {
	f.found = append(f.boot.failures(f.up.Load()), f.Machine.Check(ctx)...)
	f.failures = watch.UnknownLast(f.counted())
	if len(f.failures) == 0 {
		f.downSince = time.Time{}
	} else if f.downSince.IsZero() {
		f.downSince = time.Now()
	}
}

// look reads the store if there is news, or if the last attempt has failed.
func (f *Follower) look(ctx context.Context) {
	news := f.news.Swap(0)
	if news == 0 && (f.owed == 0 || !f.looking.Due(time.Now())) {
		return
	}

	f.owed |= news
	unless := ""
	if f.owed&newsRecord == 0 && f.Memory.Trial == nil && !f.boot.underway {
		unless = f.Memory.Kept.ID
	}
	view, err := f.Cluster.Look(ctx, unless)
	if !f.looking.Record(err, firstRetry, lastRetry) {
		return
	}
	if unless != "" && view.Newest.ID == unless {
		view.Record = f.view.Record
	}
	if f.owed&newsRecord != 0 || f.next.request == nil { // preparing reads large files, and beginTrial repeats it
		f.next.change, f.next.retry = nil, sleep.Pacer{}
	}
	f.view, f.owed = view, 0
}

// keep makes p the publication that the node runs and goes back to, and ends any trial of it.
func (f *Follower) keep(ctx context.Context, p assets.Publication) {
	f.Memory.SetTrial(nil)
	f.Memory.Kept, f.health, f.unsettled = p, watch.Watch{}, true
	f.release()
	f.save(ctx)
}

// save writes the memory. After an error the node goes on, and writes it again when it settles.
func (f *Follower) save(ctx context.Context) bool {
	phase := f.Memory.Phase()
	f.inTurn.Store(phase == memory.PhaseTrying || phase == memory.PhaseReturning)
	f.goesBack.Store(phase == memory.PhaseReturning && !f.Memory.Trial.GivenUp)
	f.restartsFreely.Store(f.InTurn() && !f.Memory.Trial.Unlocked)
	f.served.Store(phase != "" && f.Memory.Trial.Served)
	err := f.Save(ctx, f.Memory)
	if err != nil {
		f.Logger.Warn("cannot save which publication this node runs", "error", err)
	}
	return err == nil
}

// needed returns the publications whose assets the node must keep.
func (f *Follower) needed() []string {
	all := []string{f.Memory.Kept.ID}
	if f.Memory.Phase() == memory.PhasePassed {
		all = append(all, f.Memory.Trial.ID)
	}
	for _, step := range f.Memory.Earlier {
		all = append(all, step.From.ID)
	}
	return all
}

// Stop gives the servers' lock back. The Follower must not step afterwards.
func (f *Follower) Stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.release()
}

// Revision returns the revision of the record that the node has read.
func (f *Follower) Revision() uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.view.Record.Revision
}

// Accepted returns the ID of the publication that this node runs, or "".
func (f *Follower) Accepted() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Memory.Accepted().ID
}

// Refuses reports whether this node has gone back from a publication.
func (f *Follower) Refuses(id string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.Memory.Refuses(id)
}

// EtcdHasServed reports whether etcd has worked with the publication on trial: see Trial.Served.
func (f *Follower) EtcdHasServed() bool { return f.served.Load() }
