package route53

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"rekindle/agent/node/peer"
)

// Options configures a Reconciler.
type Options struct {
	Cluster string
	// ZoneID and ZoneName select the hosted zone; ZoneID takes precedence. The default is the private zone with the longest name that
	// contains the cluster's names.
	ZoneID, ZoneName string
	API              API
	// Gone returns the addresses that belong to no instance that could come back. It must rely on EC2, never on a node's silence. It is
	// called only while this master does not see a majority of the listed addresses. If it is nil, no address counts as gone.
	Gone   func(context.Context, []netip.Addr) ([]netip.Addr, error)
	Logger *slog.Logger // default: discard
}

// Reconciler maintains the records. It is safe for concurrent use.
type Reconciler struct {
	o       Options
	domain  string        // internal.<cluster>.
	limiter *rate.Limiter // one token for each request
	metrics *metrics
	wake    chan struct{}

	// Only Run uses these.
	zone           Zone
	known          listing // as last read or written; nil: never
	writtenVersion int     // version of the view that was last written; 0: none
	removed        map[netip.Addr]time.Time

	mu           sync.Mutex // guards the fields below
	view         View
	version      int       // of the view; 0: there is none
	changed      time.Time // when the view changed last
	pendingSince time.Time // time of the first view change not yet applied; zero if there is none
	staleSince   time.Time // since when the records have differed from the view; zero: they do not
	reverts      int       // how often others reverted this view's writes
	failures     int       // in a row
	due          time.Time // the next pass
	status       Status
	absent       State // the state last logged while Route 53 is not in use
}

// New validates the options and returns a Reconciler. It sends no requests.
func New(o Options) (*Reconciler, error) {
	if o.Cluster == "" || o.API == nil {
		return nil, errors.New("route53: a reconciler needs a cluster and an API")
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	_, domain, _ := strings.Cut(fqdn(peer.APIName(o.Cluster)), ".")
	return &Reconciler{
		o: o, domain: domain, limiter: rate.NewLimiter(rate.Every(requestInterval), requestBurst), metrics: newMetrics(),
		wake:    make(chan struct{}, 1),
		removed: map[netip.Addr]time.Time{}, status: Status{Availability: Availability{State: Unknown}},
	}, nil
}

// Update sets this master's current view. It returns immediately; Run applies the view.
func (r *Reconciler) Update(v View) error {
	v, err := v.normalize(r.domain)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.version > 0 && reflect.DeepEqual(r.view, v) {
		return nil
	}
	now := time.Now()
	r.view, r.changed, r.reverts = v, now, 0
	r.version++
	if r.pendingSince.IsZero() {
		r.pendingSince = now
	}
	if r.staleSince.IsZero() {
		r.staleSince = now
	}
	r.schedule(r.earliestWrite().Add(rankJitter(v.Rank)))
	select {
	case r.wake <- struct{}{}:
	default:
	}
	return nil
}

// earliestWrite returns when the view may be applied. Masters with a higher rank wait for the others first.
func (r *Reconciler) earliestWrite() time.Time {
	at := r.changed.Add(settleTime)
	if limit := r.pendingSince.Add(maxSettleTime); at.After(limit) {
		at = limit
	}
	if turn := r.staleSince.Add(writeDelay(r.view.Rank, r.reverts)); at.Before(turn) {
		at = turn
	}
	return at
}

// schedule sets the time of the next pass. It never shortens the backoff after a failure.
func (r *Reconciler) schedule(at time.Time) {
	if r.failures == 0 || at.After(r.due) {
		r.due = at
	}
	r.status.NextTry = r.due
}

// Run keeps the records in sync with the view until ctx ends, and then returns nil. Status reports failures. Call it once.
func (r *Reconciler) Run(ctx context.Context) error {
	for {
		r.mu.Lock()
		known, wait := r.version > 0, time.Until(r.due)
		r.mu.Unlock()
		if !known {
			wait = resyncInterval // there is no view yet
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
			continue
		case <-time.After(wait):
		}
		if known {
			r.pass(ctx)
		}
	}
}

// pass reads the records, and writes them if a write is due. After a failure it schedules the retry.
func (r *Reconciler) pass(ctx context.Context) {
	if err := r.reconcile(ctx); err != nil && ctx.Err() == nil { // a cancelled ctx is not a Route 53 failure
		r.failed(err)
		r.logFailure(err)
	}
}

// request sends one rate-limited request with a deadline, and counts it.
func (r *Reconciler) request(ctx context.Context, action string, do func(context.Context) error) error {
	if err := r.limiter.Wait(ctx); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := do(limited)
	r.metrics.count(action, err)
	if err != nil {
		return fmt.Errorf("%s: %w", action, explain(err))
	}
	return nil
}
