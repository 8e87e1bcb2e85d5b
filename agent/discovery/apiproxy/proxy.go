// Package apiproxy is a node-local load balancer for the API servers. On a minion, api.internal.<cluster> resolves to 127.0.0.1, where
// the proxy listens and forwards each connection to a master. It forwards plain TCP and has no keys: TLS terminates at the API server.
//
// A new connection goes to the less busy of two responsive masters, or to another master if that one cannot be reached within 250 ms.
// Connections to an unreachable master are reset, so that clients reconnect immediately instead of waiting for their own timeouts.
// Connections to a master that is leaving or not ready are drained. Neither happens unless another master is known to be ready.
package apiproxy

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/node/peer"
	"rekindle/internal/sleep"
)

// Options configures a Proxy. Zero values select the defaults.
type Options struct {
	// Name is the DNS name in the API servers' certificates: peer.APIName(cluster).
	Name string
	// Roots returns the CAs for those certificates. It is called for each connection that a check opens. If it is nil or returns nil,
	// any master that accepts a TCP connection counts as ready.
	Roots func() *x509.CertPool
	// Identity returns the client certificate for health checks. API servers close an unauthenticated client's connection after each
	// response (UnauthenticatedHTTP2DOSMitigation), which leaves nothing to ping. The master is then probed once per Interval, over a
	// new connection each time. Identity is called like Roots, and may be nil or return nil.
	Identity func() *tls.Certificate

	// Shorter intervals and timeouts detect a dead master sooner. Shorter intervals also multiply the API servers' load by the number of
	// nodes, and shorter timeouts mistake a busy master for a dead one. A longer DrainTime spreads the reconnects, but keeps clients
	// on a master that is about to stop.
	Interval      time.Duration // between two pings of a master; 1 s
	ReadyInterval time.Duration // between two /readyz requests; 5 s
	Timeout       time.Duration // for a ping, and for each step of connecting; 700 ms
	ReadyTimeout  time.Duration // for /readyz: a busy master is slow, and pings monitor the connection meanwhile; 3 s
	DialTime      time.Duration // how long a client waits for any master to accept its connection; 4 s
	DrainTime     time.Duration // how long draining a master's connections may take; 15 s
	MaxConns      int           // further clients wait in the listener's queue; 16384. Each connection uses 2 descriptors.

	Registerer prometheus.Registerer // nil: metrics are not exported
	Logger     *slog.Logger          // nil: logs are discarded
}

// Backend is an API server.
type Backend struct {
	Instance string
	Address  netip.AddrPort
	Health   peer.Health // as reported by the master itself
}

// Proxy forwards connections. It is safe for concurrent use.
type Proxy struct {
	o       Options
	log     *slog.Logger
	metrics *metrics
	slots   chan struct{} // one for each open connection
	work    sync.WaitGroup

	mu       sync.Mutex
	ctx      context.Context // set while Run is running
	own      []netip.AddrPort
	backends map[key]*backend
}

// New returns a proxy with no backends.
func New(o Options) *Proxy {
	o.Interval = cmp.Or(o.Interval, time.Second)
	o.ReadyInterval = cmp.Or(o.ReadyInterval, 5*time.Second)
	o.Timeout = cmp.Or(o.Timeout, 700*time.Millisecond)
	o.ReadyTimeout = cmp.Or(o.ReadyTimeout, 3*time.Second)
	o.DialTime = cmp.Or(o.DialTime, 4*time.Second)
	o.DrainTime = cmp.Or(o.DrainTime, 15*time.Second)
	o.MaxConns = cmp.Or(o.MaxConns, 16384)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	p := &Proxy{o: o, log: o.Logger, slots: make(chan struct{}, o.MaxConns), backends: map[key]*backend{}}
	p.metrics = newMetrics(p)
	if o.Registerer != nil {
		o.Registerer.MustRegister(p.metrics)
	}
	return p
}

// Unregister removes the proxy's metrics, so that another proxy can take its place.
func (p *Proxy) Unregister() {
	if p.o.Registerer != nil {
		p.o.Registerer.Unregister(p.metrics)
	}
}

// Run serves the listeners, which must be TCP, and checks the backends until ctx ends or a listener breaks. Then it
// closes listeners and connections. It is called once; SetBackends may be called before.
func (p *Proxy) Run(ctx context.Context, listeners ...net.Listener) error {
	for _, l := range listeners {
		if _, ok := l.(*net.TCPListener); !ok {
			return fmt.Errorf("api proxy: %s: not a TCP listener", l.Addr())
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	p.begin(ctx, listeners)
	for _, l := range listeners {
		group.Go(func() error { return p.accept(ctx, l.(*net.TCPListener)) })
	}
	<-ctx.Done()
	for _, l := range listeners {
		_ = l.Close() // accept reports errors
	}
	err := group.Wait()
	p.end()
	return err
}

// begin starts health checks for the known backends.
func (p *Proxy) begin(ctx context.Context, listeners []net.Listener) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ctx = ctx
	for _, l := range listeners {
		p.own = append(p.own, l.Addr().(*net.TCPAddr).AddrPort())
	}
	for k, b := range p.backends {
		if p.isOwn(b.Backend) {
			delete(p.backends, k)
			continue
		}
		p.watch(b)
	}
}

// end closes all connections and waits for all goroutines.
func (p *Proxy) end() {
	p.mu.Lock()
	p.ctx = nil
	for _, b := range p.backends {
		for c := range b.relays {
			c.close()
		}
	}
	p.mu.Unlock()
	p.work.Wait()
}

// The backoff range after accept fails for lack of descriptors or memory.
const (
	acceptPause    = 5 * time.Millisecond
	acceptPauseMax = time.Second
)

// accept accepts connections while slots are available.
func (p *Proxy) accept(ctx context.Context, l *net.TCPListener) error {
	failures := 0
	for {
		select {
		case p.slots <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
		client, err := l.AcceptTCP()
		if err == nil {
			failures = 0
			p.work.Go(func() {
				defer func() { <-p.slots }()
				p.serve(ctx, client)
			})
			continue
		}
		<-p.slots
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, net.ErrClosed) {
			return fmt.Errorf("api proxy: %w", err)
		}
		p.metrics.failed(failAccept)
		if !errors.Is(err, syscall.ECONNABORTED) { // only that client went away: no need to back off
			p.log.Warn("the API proxy cannot accept a connection", "error", err)
			_ = sleep.For(ctx, sleep.Backoff(failures, acceptPause, acceptPauseMax))
			failures++
		}
	}
}

// serve proxies one connection.
func (p *Proxy) serve(ctx context.Context, client *net.TCPConn) {
	server, b, err := p.dial(ctx)
	if err != nil {
		if ctx.Err() == nil {
			p.metrics.failed(failNoBackend)
			p.log.Warn("no API server accepts connections", "error", err)
		}
		reset(client)
		return
	}
	c := &relay{client: client, server: server, sent: p.metrics.sent, received: p.metrics.received}
	if !p.open(b, c) {
		c.close()
		return
	}
	lost := c.run()
	p.closed(b, c)
	if lost {
		p.metrics.failed(failLost)
		b.requestCheck()
	}
}

// open registers a connection. It returns false if the proxy is shutting down, or has dropped the backend since the dial: nothing
// would ever drain or close that connection.
func (p *Proxy) open(b *backend, c *relay) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx == nil || p.ctx.Err() != nil || p.backends[key{b.Instance, b.Address}] != b {
		return false
	}
	b.relays[c] = struct{}{}
	b.total++
	return true
}

func (p *Proxy) closed(b *backend, c *relay) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(b.relays, c)
	p.forget(b)
}
