package witness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"rekindle/internal/sleep"
	"rekindle/test/storm/witness/wait"
)

// Options chooses the witnesses.
type Options struct {
	Routes []*Route // each gets writers, a watch and a controller
	Checks []Check
	// Status runs `rekindle status STORE`, which fails unless the cluster is healthy. It may be nil.
	Status func(context.Context) (string, error)
	// Padding is how many bytes the writers add to their ConfigMap.
	Padding int
}

// Check is a witness that repeats one use of the cluster.
type Check struct {
	Name  string
	Pause time.Duration
	Timed bool                        // an attempt may take no longer than LongestWrite
	Do    func(context.Context) error // returns ErrMoved if the attempt does not count
}

const (
	// writersPerRoute makes it likely that each of three API servers has a client.
	writersPerRoute = 3
	// statusEvery is how often the status is compared. Each time starts a process.
	statusEvery = 10 * time.Second
)

// Group is a set of running witnesses. It is safe for concurrent use.
type Group struct {
	object  string // the name of the ConfigMap, and the prefix of the Leases
	padding int
	names   []string
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	seen    Testimony
	latest  map[string]Observation // by witness
	written time.Time              // when a write was last acknowledged
}

// Start returns once every witness has succeeded, which ctx bounds. They run until Stop.
func Start(ctx context.Context, o Options) (*Group, error) {
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	g := &Group{object: fmt.Sprint("witness-", time.Now().UnixMilli()), padding: o.Padding, stop: stop, latest: map[string]Observation{}}

	checks := slices.Clone(o.Checks)
	for _, route := range o.Routes {
		g.running.Go(func() { route.follow(life) })
		for i := range writersPerRoute {
			checks = append(checks, g.writer(route, i+1))
		}
		checks = append(checks, g.startWatch(life, route), g.startController(life, route))
	}
	for _, check := range checks {
		g.names = append(g.names, check.Name)
		g.running.Go(func() { g.repeat(life, check) })
	}
	g.running.Go(func() { g.measureHost(life) })
	if o.Status != nil {
		g.running.Go(func() { g.askStatus(life, o.Status) })
	}

	if err := g.Await(ctx); err != nil {
		g.Stop()
		return nil, err
	}
	g.record(func(t *Testimony) { t.From = time.Now() })
	return g, nil
}

// Await waits until every witness has succeeded in an attempt that began after the call.
func (g *Group) Await(ctx context.Context) error {
	since := time.Now()
	return wait.For(ctx, "the witnesses", func() error { return g.Content(since) })
}

// Content returns an error unless each witness's latest attempt began after a time, and succeeded.
func (g *Group) Content(since time.Time) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	var errs []error
	for _, name := range g.names {
		last := g.latest[name]
		switch {
		case last.Error != "":
			errs = append(errs, errors.New(last.String()))
		case last.From.Before(since):
			errs = append(errs, fmt.Errorf("%s has no answer yet", name))
		}
	}
	return errors.Join(errs...)
}

// Stop ends the witnesses, and returns what they have seen. It may be called again.
func (g *Group) Stop() Testimony {
	g.stop()
	g.running.Wait()
	return g.Testimony()
}

// Testimony returns what the witnesses have seen so far. Its history is complete only after Stop.
func (g *Group) Testimony() Testimony {
	g.mu.Lock()
	defer g.mu.Unlock()
	t := g.seen // its slices only grow
	t.To, t.Object = time.Now(), g.object
	return t
}

func (g *Group) record(change func(*Testimony)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change(&g.seen)
}

func (g *Group) repeat(ctx context.Context, check Check) {
	for ; ctx.Err() == nil; _ = sleep.About(ctx, check.Pause) {
		start := time.Now()
		err := check.Do(ctx)
		if ctx.Err() != nil || errors.Is(err, ErrMoved) {
			continue
		}

		o := Observation{Witness: check.Name, Span: Span{start, time.Now()}, Timed: check.Timed, Crossed: errors.Is(err, errCrossed)}
		if err != nil {
			o.Error = err.Error()
		}
		g.record(func(t *Testimony) {
			t.Observations = append(t.Observations, o)
			g.latest[check.Name] = o
		})
	}
}

func (g *Group) askStatus(ctx context.Context, status func(context.Context) (string, error)) {
	for sleep.About(ctx, statusEvery) == nil {
		v := Verdict{At: time.Now()}
		said, err := status(ctx)
		v.Said, v.Healthy = said, err == nil
		g.record(func(t *Testimony) { t.Verdicts = append(t.Verdicts, v) })
	}
}
