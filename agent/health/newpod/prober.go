package newpod

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/internal/latest"
	"rekindle/internal/sleep"
)

// How often pods are started. Shorter intervals find a fault sooner, and each pod costs processor time and lines in the journal.
const (
	watchedFor      = 70 * time.Minute // after a change; it outlasts the hour in which a node can go back
	watchedInterval = time.Minute
	idleInterval    = 10 * time.Minute
	firstRetry      = time.Second
	lastRetry       = 15 * time.Second
	// restFactor is the least ratio of a pause to the time that the last pod took, so that the probe does not add to a node's overload.
	restFactor = 3
	// cutShortTries is how many pods in a row may end before they connect. After that, the next pod waits for the usual interval. With
	// fewer tries, the trial of a busy node takes longer.
	cutShortTries = 8
)

// How often the Prober checks for a missing prerequisite. It polls fast in the first minute after a change, so that a boot is soon ready.
const (
	fastPoll = 250 * time.Millisecond
	slowPoll = 2 * time.Second
)

const waitsForUnits = "waiting for the plan's units to start"

// Target is the node on which pods are started.
type Target struct {
	Want      *plan.Plan
	Registers bool                         // the kubelet has a Node; without a Node the pod network is not probed
	Service   netip.AddrPort               // of the Service `kubernetes`
	Client    func() (*kube.Client, error) // with the kubelet's identity
}

// change is one change of the machine. A result counts only for the change during which its pod was started.
type change struct {
	Target
	number   int
	placed   time.Time // when the files were in place
	applied  time.Time // when the units had been started; zero until then
	complete bool      // applying the plan has succeeded
}

// starter starts pods. The Prober calls it from one goroutine for each network.
type starter interface {
	// missing returns what a pod has to wait for, or "".
	missing(ctx context.Context, c change, on network) string
	// start starts a pod and removes it. It may call started as soon as the pod runs.
	start(ctx context.Context, c change, on network, started func()) attempt
	// others returns what the kubelet's pods show since a time. The zero time stands for the change.
	others(ctx context.Context, c change, on network, since time.Time) others
}

// Prober starts pods in the background, and keeps the results. It is safe for concurrent use.
type Prober struct {
	logger  *slog.Logger
	ending  *atomic.Bool // the instance is about to shut down
	starter starter
	results *latest.Value[Results]

	removals sync.WaitGroup // of the starter's pods

	mu           sync.Mutex
	change       change
	runtime, pod startHistory
	service      serviceHistory
}

// New returns a prober that waits for Placed.
func New(b *node.Base) *Prober {
	p := &Prober{logger: b.Logger, ending: &b.Ending, results: latest.New[Results]()}
	p.starter = machine{Host: b.Host, OwnNode: b.OwnNode, Logger: b.Logger, removals: &p.removals, removalLag: removalLag}
	p.invalidate(waitsForUnits)
	return p
}

// Results returns the latest results at once, and a channel that is closed when they change.
func (p *Prober) Results() (Results, <-chan struct{}) {
	results, changed, _ := p.results.Get()
	return results, changed
}

// Placed says that a plan's files are in place. A plan that differs from the last plan discards all results.
func (p *Prober) Placed(t Target) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if reflect.DeepEqual(t.Want, p.change.Want) {
		p.change.Target = t
		return
	}

	p.change = change{Target: t, number: p.change.number, placed: time.Now()}
	p.runtime.forget()
	p.invalidate(waitsForUnits)
}

// Applied says that the placed plan's units have been started. The results stay if neither the plan nor the machine has changed.
func (p *Prober) Applied(report apply.Report, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.change.complete = err == nil

	isResync := !p.change.applied.IsZero()
	affectsPods := func(c apply.Change) bool { return c.Kind != "cert" && c.Kind != "etcd" }
	if isResync && !slices.ContainsFunc(report.Changes, affectsPods) {
		return
	}

	p.change.applied = time.Now()
	if isResync {
		p.change.placed = p.change.applied
		p.runtime.forget()
	}
	p.invalidate("waiting for a new pod to start")
}

// invalidate makes both pods due. The runtime's failures stay unless the caller forgets them. The caller holds mu.
func (p *Prober) invalidate(why string) {
	p.change.number++
	p.pod.forget()
	p.runtime.due = time.Time{}
	if p.runtime.result.State != Failed {
		p.runtime.result = Result{Why: why}
	}
	p.pod.result, p.service.result, p.service.tries = Result{Why: why}, Result{Why: why}, 0
	p.results.Set(p.current(), nil)
}

func (p *Prober) current() Results {
	return Results{Runtime: p.runtime.result, Pod: p.pod.result, Service: p.service.result}
}

// Run starts pods until ctx ends. It can be called again after it has returned, and keeps its results.
func (p *Prober) Run(ctx context.Context) {
	var loops sync.WaitGroup
	for on, history := range map[network]*startHistory{hostNetwork: &p.runtime, podNetwork: &p.pod} {
		loops.Go(func() {
			for ctx.Err() == nil {
				_, changed := p.Results()
				pause := p.step(ctx, on, history)
				select {
				case <-ctx.Done():
				case <-changed:
				case <-time.After(pause):
				}
			}
		})
	}
	loops.Wait()
	p.removals.Wait()
}

// step starts a pod if one is due and can be started. It returns the time until the next step.
func (p *Prober) step(ctx context.Context, on network, h *startHistory) time.Duration {
	p.mu.Lock()
	c, before, runtime := p.change, *h, p.runtime.result.State
	p.mu.Unlock()

	if !c.hasPodsOn(on) || p.ending.Load() {
		return watchedInterval
	}
	if time.Now().Before(before.due) {
		return time.Until(before.due)
	}

	why := "waiting for a pod on the host's network to start"
	if on == hostNetwork || runtime == Passed || runtime == Skipped {
		why = p.starter.missing(ctx, c, on)
	}
	if why != "" {
		p.record(ctx, c, func() {
			h.result = Result{Why: why}
			if on == podNetwork {
				p.service.result = h.result
			}
		})
		if time.Since(c.placed) < time.Minute {
			return fastPoll
		}
		return slowPoll
	}

	p.try(ctx, c, on, h, before.refutedSince())
	return 0
}

// try starts one pod, records its result, and schedules the next pod.
func (p *Prober) try(ctx context.Context, c change, on network, h *startHistory, refutedSince time.Time) {
	began := time.Now()
	a := p.starter.start(ctx, c, on, func() { p.record(ctx, c, h.pass) })
	rest := min(restFactor*time.Since(began), watchedInterval)
	var o others
	if a.err != nil {
		o = p.starter.others(ctx, c, on, refutedSince)
	}

	p.record(ctx, c, func() {
		h.judge(a, o, c.complete || !c.hasOwnUnits())
		retries := retriesOf(h.result, h.failures)
		if on == podNetwork {
			p.service.judge(a, h.result)
			retries = max(retries, retriesOf(p.service.result, p.service.tries))
		}
		if errors.Is(a.service, errImpossible) && p.service.tries < cutShortTries {
			retries = p.service.tries
		}
		if h.cause != "" { // a missing program is no sign of load
			rest = 0
		}
		h.due = time.Now().Add(max(c.interval(retries), rest))
	})
}

// record runs update and publishes the results, unless the machine has changed since c or the prober is stopping.
func (p *Prober) record(ctx context.Context, c change, update func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if ctx.Err() != nil || c.number != p.change.number {
		return
	}

	was := p.current()
	update()
	if c.applied.IsZero() && p.runtime.result.State != Failed { // before the units have started, only a failure counts
		p.runtime.result = Result{Why: waitsForUnits}
	}

	now := p.current()
	if now != was {
		p.results.Set(now, nil)
		p.log("runtime", was.Runtime, now.Runtime)
		p.log("pod network", was.Pod, now.Pod)
		p.log("Service", was.Service, now.Service)
	}
}

func (p *Prober) log(probe string, was, now Result) {
	switch now.State {
	case was.State, Pending:
	case Passed:
		p.logger.Info("new pod: passed", "probe", probe)
	case Skipped:
		p.logger.Info("new pod: skipped", "probe", probe, "why", now.Why)
	case Failed:
		p.logger.Warn("new pod: failed", "probe", probe, "error", now.Why, "certain", now.Certain)
	}
}

// retriesOf returns the failures in a row if the result calls for another try soon, and otherwise 0.
func retriesOf(r Result, failures int) int {
	if r.State == Skipped {
		return 0
	}
	return failures
}

func (c change) interval(retries int) time.Duration {
	switch {
	case retries > 0:
		return sleep.Backoff(retries-1, firstRetry, lastRetry)
	case c.applied.IsZero(), time.Since(c.applied) < watchedFor:
		return sleep.Jitter(watchedInterval)
	}
	return sleep.Jitter(idleInterval)
}

func (c change) hasPodsOn(on network) bool {
	hasKubelet := c.Want != nil && node.HasKubelet(c.Want)
	return hasKubelet && (on == hostNetwork || c.Registers)
}

// hasOwnUnits reports whether the plan starts a unit of the operator's. Such a unit may install what the runtime needs.
func (c change) hasOwnUnits() bool {
	builtIn := []string{"containerd.", "kubelet.", "rekindle-", "etcd-", "systemd-"}
	return slices.ContainsFunc(c.Want.Units, func(u plan.Unit) bool {
		return u.State == plan.Started && !slices.ContainsFunc(builtIn, func(prefix string) bool { return strings.HasPrefix(u.Name, prefix) })
	})
}
