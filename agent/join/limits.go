package join

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Limits bounds the resources that clients can consume. Zero fields use the defaults in parentheses.
type Limits struct {
	// Verifications limits concurrent proof verifications (64), and Queue the requests waiting for one (192). The defaults add up to
	// Connections. Fewer requests are queued when the expected wait is long.
	Verifications, Queue int
	// Burst (10) and Rate (1 per second) limit the requests from one address. A join takes two: one for the nonce and one for the
	// certificates.
	Burst int
	Rate  float64
	// Addresses is how many addresses the rate limiter tracks (8192).
	Addresses int
	// Connections limits concurrently served connections (256), and PerAddress the open connections from one address (4). A node needs
	// one. Each uses about 80 KiB of memory in a mass join.
	Connections, PerAddress int
	// Deadline bounds a request, including its time in the queue (25 s; nodes wait for 30 s).
	Deadline time.Duration
}

func (l Limits) withDefaults() Limits {
	l.Verifications, l.Queue = cmp.Or(l.Verifications, 64), cmp.Or(l.Queue, 192)
	l.Burst, l.Rate = cmp.Or(l.Burst, 10), cmp.Or(l.Rate, 1)
	l.Addresses = cmp.Or(l.Addresses, 8192)
	l.Connections, l.PerAddress = cmp.Or(l.Connections, 256), cmp.Or(l.PerAddress, 4)
	l.Deadline = cmp.Or(l.Deadline, 25*time.Second)
	return l
}

// The range of Retry-After before jitter is added.
const (
	minRetry = time.Second
	maxRetry = 10 * time.Second
	// maxWait limits a request's expected time in the queue, leaving the rest of the deadline for verification.
	maxWait = 15 * time.Second
)

// requestLimiter rate-limits and queues requests.
type requestLimiter struct {
	limits Limits
	slots  chan struct{} // semaphore for verifications

	mu         sync.Mutex
	inFlight   int // requests being read, waiting or verified
	throughput throughput
	perAddress map[netip.Addr]*rate.Limiter
}

func newRequestLimiter(l Limits) *requestLimiter {
	return &requestLimiter{
		limits: l, slots: make(chan struct{}, l.Verifications), throughput: throughput{rate: initialThroughput}, perAddress: map[netip.Addr]*rate.Limiter{},
	}
}

// rateLimit counts a request and refuses it if its address is over the limit.
func (r *requestLimiter) rateLimit(from netip.Addr, now time.Time) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	b := r.perAddress[from]
	if b == nil {
		if len(r.perAddress) >= r.limits.Addresses {
			r.evict(now)
		}
		b = rate.NewLimiter(rate.Limit(r.limits.Rate), r.limits.Burst)
		r.perAddress[from] = b
	}
	if !b.AllowN(now, 1) {
		return refuse(Busy, "more than %g requests a second from this address", r.limits.Rate)
	}
	return nil
}

// evict samples a few addresses and drops the one with the most tokens. A client with more addresses than are tracked can evade the
// per-address limit, but the global limits still apply.
func (r *requestLimiter) evict(now time.Time) {
	var fullest netip.Addr
	most, sampled := -1.0, 0
	for address, b := range r.perAddress { // starts at a random entry
		if tokens := b.TokensAt(now); tokens > most {
			fullest, most = address, tokens
		}
		if sampled++; sampled == 16 {
			break
		}
	}
	delete(r.perAddress, fullest)
}

// enter admits a request before its body is read, unless the queue is full. The caller must call leave.
func (r *requestLimiter) enter() (leave func(), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	waiting := r.inFlight - r.limits.Verifications
	if waiting >= r.limits.Queue || waiting > 0 && r.throughput.wait(r.inFlight) > maxWait {
		return nil, refuse(Busy, "%d requests are waiting, at a throughput of %.0f per second", waiting, r.throughput.rate)
	}
	r.inFlight++
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.inFlight--
	}, nil
}

// acquire waits for a verification slot. The caller must call done.
func (r *requestLimiter) acquire(ctx context.Context) (done func(), err error) {
	select {
	case r.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, refuse(Busy, "waiting for a verification slot: %w", context.Cause(ctx))
	}
	return func() {
		<-r.slots
		r.mu.Lock()
		defer r.mu.Unlock()
		r.throughput.completed(time.Now(), r.inFlight > r.limits.Verifications)
	}, nil
}

// retryAfter returns the Retry-After value in seconds: the time to drain the current queue, plus jitter. It errs on the short side,
// because an early retry is cheap, while a late one leaves the node waiting and the master idle.
func (r *requestLimiter) retryAfter() int {
	r.mu.Lock()
	wait := r.throughput.wait(r.inFlight)
	r.mu.Unlock()
	wait = max(minRetry, min(wait, maxRetry))
	wait += rand.N(max(wait/2, 2*time.Second))
	return int(math.Ceil(wait.Seconds()))
}

const (
	// throughputWindow is the interval over which completions are counted. It spans many lookup batches.
	throughputWindow = time.Second
	// initialThroughput is assumed until the first measurement, in requests per second.
	initialThroughput = 100
	minThroughput     = 1
)

// throughput estimates how many requests per second the server completes. Latency is a poor proxy, because every request is slow when
// a thousand arrive together.
type throughput struct {
	rate  float64
	since time.Time // start of the window; zero if none is open
	done  int       // in the window
}

// completed counts a finished request, but only while others are waiting. On an idle server, completions measure demand, not capacity.
func (t *throughput) completed(now time.Time, waiting bool) {
	switch {
	case !waiting:
		t.since, t.done = time.Time{}, 0
	case t.since.IsZero():
		t.since = now
	default:
		t.done++
		if took := now.Sub(t.since); took >= throughputWindow {
			t.rate = max(minThroughput, (t.rate+float64(t.done)/took.Seconds())/2)
			t.since, t.done = now, 0
		}
	}
}

// wait estimates the time to serve the given number of requests.
func (t *throughput) wait(requests int) time.Duration {
	return time.Duration(float64(requests) / t.rate * float64(time.Second))
}
