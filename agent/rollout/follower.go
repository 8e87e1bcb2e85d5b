package rollout

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/health/readiness"
	"rekindle/internal/sleep"
)

// Machine is the node that a Follower changes. The Follower calls one method at a time.
type Machine interface {
	// Prepare loads, plans and fetches a publication, and changes nothing that runs.
	Prepare(ctx context.Context, id string) (Change, error)
	// Apply makes the machine run a publication. back is set when it returns to one. ErrRestart is not a failure.
	Apply(ctx context.Context, id string, back bool) error
	// Check returns the components that do not work now.
	Check(ctx context.Context) []readiness.Failure
}

// Cluster is the Follower's connection to the other nodes.
type Cluster interface {
	// Look reads the store. It leaves the record out if the newest publication has the ID unless.
	Look(ctx context.Context, unless string) (View, error)
	// Report passes the report on, unless it is unchanged, and returns the answer to its request.
	Report(ctx context.Context, r Report, v View) Answer
	// Lock keeps other servers from restarting until unlock is called. It fails if etcd cannot spare this node.
	Lock(ctx context.Context, what string) (unlock func(), err error)
	// Settle records what the node runs now, and prunes all publications but those in keep. It is called until it succeeds.
	Settle(ctx context.Context, keep ...string) error
}

// Change is what a publication would do on a node.
type Change struct {
	What       string         // for people; "" if it changes nothing
	Drain      bool           // see Request
	Ahead      bool           // see Request
	Touches    []string       // the components that it changes, as readiness.Failure names them
	MovesData  bool           // it changes running.StorageOf, so the node does not go back once it has passed
	SparesEtcd bool           // it leaves etcd and the machine alone, so it needs no spare member
	Rollout    config.Rollout // its settings for this node
	Limit      time.Duration  // how long a component may fail

	// Reach returns the AWS services that the publication needs, and that answer the node as it is now. It may be nil.
	Reach func(context.Context) []string
}

var (
	// ErrRestart means that the agent must start again, with the publication that Choose then returns.
	ErrRestart = errors.New("the agent restarts with another publication")
	// ErrUnchanged is part of an error of Machine.Apply if nothing that runs was touched.
	ErrUnchanged = errors.New("nothing was restarted")
)

// Pauses before the Follower tries again what has failed. Shorter ones recover sooner from an outage, and send more requests during it.
const (
	firstRetry = 10 * time.Second
	lastRetry  = 10 * time.Minute
)

// Follower takes one node through publications. Each call of Step does what is due, and waits for nothing but its calls. All exported
// fields are required.
type Follower struct {
	Machine  Machine
	Cluster  Cluster
	Instance string
	Memory   Memory
	Save     func(context.Context, Memory) error
	Logger   *slog.Logger

	show   func(shown) // optional; it is called with mu held
	ending func() bool // optional; it reports whether the instance is about to stop

	up             atomic.Bool             // the agent has applied its first plan
	inTurn         atomic.Bool             // the node tries a publication or goes back
	goesBack       atomic.Bool             // it returns from a publication that has failed
	restartsFreely atomic.Bool             // it is in its turn, and that covers any restart
	served         atomic.Bool             // see Trial.Served
	news           atomic.Int32            // how much to read in the store: see Notify
	restart        atomic.Pointer[restart] // a restart for another cause than a publication

	mu   sync.Mutex
	self Self
	view View
	owed int32 // news that could not be read yet
	boot boot

	health     watch
	found      []readiness.Failure // at the last check
	failures   []readiness.Failure // those of them that count
	lastAsked  time.Time           // whether the masters work
	lastSought time.Time           // a correction of a failing trial
	downSince  time.Time
	returned   bool // the kept publication has been applied again
	unlock     func()
	sparesEtcd bool  // the change for which it calls Cluster.Lock does
	proving    watch // of the components that a Doubt is about

	wish      wish
	answer    Answer
	unsettled bool

	looking, settling, returning sleep.Pacer
}

// What Notify asks for.
const (
	newsManifest = 1
	newsRecord   = 2
)

// Notify makes the next step read the store. record says that the record has changed.
func (f *Follower) Notify(record bool) {
	f.news.Or(newsManifest)
	if record {
		f.news.Or(newsRecord)
	}
}

// InTurn reports whether the node tries a publication or goes back from one.
func (f *Follower) InTurn() bool { return f.inTurn.Load() }

// awaits reports whether a request is for a turn that the node has not begun. It may be called only from within Step.
func (f *Follower) awaits(request *Request) bool {
	return request != nil && (!f.InTurn() || request.Publication != f.Memory.Trial.Short())
}

// Step advances the node, and returns how soon the next step is due if nothing happens. Its only error is ErrRestart.
func (f *Follower) Step(ctx context.Context) (time.Duration, error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.ending != nil && f.ending() {
		f.standAside(ctx)
		return 5 * time.Second, nil
	}

	watches := f.Memory.Trial != nil || f.Memory.Doubt != nil || len(f.Memory.Earlier) > 0
	if watches || f.boot.judged || f.wish.request != nil {
		f.check(ctx)
	}
	occupied, err := f.judge(ctx)
	f.prove(ctx)
	if err == nil && !occupied {
		err = f.consider(ctx)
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
	} else if f.answer.Granted && !occupied && f.wish.request != nil {
		err = f.begin(ctx)
	}
	f.tell()

	busy := f.boot.judged || f.InTurn() || f.answer.Granted
	if busy || f.provesFirstBoot() {
		return time.Second, err
	}
	return 5 * time.Second, err
}

// standAside reports for a node that is ending. What fails on it now is no evidence.
func (f *Follower) standAside(ctx context.Context) {
	f.release()
	f.health, f.proving = watch{}, watch{}
	report := f.report()
	report.Ending, report.Request = true, nil
	f.Cluster.Report(ctx, report, f.view)
}

// check observes the node's health.
func (f *Follower) check(ctx context.Context) {
	f.found = append(f.boot.failures(f.up.Load()), f.Machine.Check(ctx)...)
	f.failures = f.counted()
	slices.SortStableFunc(f.failures, func(a, b readiness.Failure) int { return one(a.Unknown) - one(b.Unknown) })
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
	if f.owed&newsRecord == 0 && f.Memory.Trial == nil && !f.boot.judged {
		unless = f.Memory.Kept.ID
	}
	view, err := f.Cluster.Look(ctx, unless)
	if !f.looking.Record(err, firstRetry, lastRetry) {
		return
	}
	if unless != "" && view.Newest.ID == unless {
		view.Record = f.view.Record
	}
	if f.owed&newsRecord != 0 || f.wish.request == nil { // preparing reads large files, and begin does it again anyway
		f.wish.change, f.wish.retry = nil, sleep.Pacer{}
	}
	f.view, f.owed = view, 0
}

// keep makes p the publication that the node runs and goes back to, and ends any trial of it.
func (f *Follower) keep(ctx context.Context, p assets.Publication) {
	f.Memory.setTrial(nil)
	f.Memory.Kept, f.health, f.unsettled = p, watch{}, true
	f.release()
	f.save(ctx)
}

// save writes the memory. After an error the node goes on, and writes it again when it settles.
func (f *Follower) save(ctx context.Context) bool {
	phase := f.Memory.phase()
	f.inTurn.Store(phase == PhaseTrying || phase == PhaseReturning)
	f.goesBack.Store(phase == PhaseReturning && !f.Memory.Trial.GivenUp)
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
	if f.Memory.phase() == PhasePassed {
		all = append(all, f.Memory.Trial.ID)
	}
	for _, step := range f.Memory.Earlier {
		all = append(all, step.From.ID)
	}
	return all
}

// report returns what the node says about itself.
func (f *Follower) report() Report {
	m, w := &f.Memory, &f.wish
	r := Report{Role: f.self.Role, Pool: f.self.Pool, Arch: f.self.Arch, Booted: m.Booted, Held: w.held, Why: w.why, Request: w.request}
	switch {
	case f.boot.judged:
	case m.Doubt != nil:
		r.Runs, r.Unproved, r.Soaks = m.Doubt.Proved, m.accepted().Short(), f.soaks()
		r.Why = cmp.Or(r.Why, f.explainDoubt())
	default:
		r.Runs = m.accepted().Short()
	}

	if t := m.Trial; t != nil {
		if t.Why != "" {
			r.Refused = &Verdict{Publication: t.Short(), Why: t.Why}
		}
		if f.InTurn() && (r.Request == nil || w.of == t.ID) {
			r.Request = t.Request
		}
	}
	if m.phase() == PhasePassed {
		r.From = m.Kept.Short()
	}
	for _, rejected := range m.Rejected {
		if f.self.Server || !rejected.Boot { // a worker's failed boot binds only itself
			r.Left = append(r.Left, rejected.Verdict)
		}
	}

	observed := r.Request != nil || m.phase() == PhasePassed
	fails := slices.ContainsFunc(essential(f.failures), func(f readiness.Failure) bool { return !f.Unknown })
	r.Down = observed && fails || m.phase() == PhaseReturning
	r.Skips = w.request != nil && len(f.skippedOf(newWork)) > 0

	// A restart for another cause goes first. If it has failed, a publication may be what mends the node.
	waiting := f.restart.Load()
	goesFirst := waiting != nil && (r.Request == nil || !waiting.failed.Load())
	if goesFirst && !f.InTurn() {
		r.Request = waiting.request
	}
	return r
}

// Stop gives the servers' lock back. The Follower must not step afterwards.
func (f *Follower) Stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.release()
}

// revision returns the revision of the record that the node has read.
func (f *Follower) revision() uint32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.view.Record.Revision
}
