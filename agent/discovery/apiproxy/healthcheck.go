package apiproxy

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"rekindle/internal/sleep"
)

// minProbeInterval is the minimum time between two probes, whatever triggers them.
const minProbeInterval = 50 * time.Millisecond

// healthCheck monitors one backend over a dedicated connection. It uses HTTP/2 pings, which cost the API server almost nothing, and
// occasional requests to /readyz, which any client may read.
type healthCheck struct {
	address  string
	o        *Options
	checkNow <-chan struct{}

	conn   *http.ClientConn // nil if not connected
	opened time.Time        // when conn was opened
	pings  bool             // conn supports HTTP/2 pings
	lost   chan struct{}    // closed with conn

	failures int // in a row
}

// errStopping is the answer of an API server that shuts down gracefully.
var errStopping = errors.New("/readyz: it is shutting down")

// unreachable is the error of a probe that could not open a TCP connection.
type unreachable struct{ error }

func (u unreachable) Unwrap() error { return u.error }

// run reports the state after each probe until ctx ends. It does not report a single failure; the second consecutive failure determines
// the state. A broken connection counts as a failure.
func (c *healthCheck) run(ctx context.Context, report func(State, error)) {
	defer c.drop()
	for {
		answered, err := c.probe(ctx)
		if ctx.Err() != nil {
			return
		}
		next := c.o.ReadyInterval
		switch {
		case err == nil:
			c.failures = 0
			report(Up, nil)
			if !c.pings {
				next = c.o.Interval
			}
		default:
			c.drop()
			c.failures++
			next = c.o.Interval
			if c.failures == 1 && !answered {
				next = 0
			}
			if c.failures > 1 || errors.Is(err, errStopping) {
				report(stateOf(err), err)
			}
		}
		if sleep.About(ctx, minProbeInterval) != nil || !c.wait(ctx, next) {
			return
		}
	}
}

func stateOf(err error) State {
	if errors.As(err, new(unreachable)) {
		return Down
	}
	return Unready
}

// wait blocks until the next probe is due, a check is requested or the connection is lost, and reports whether ctx is still active.
// A failing backend is never probed early. If the backend closed the connection within one Interval, wait sleeps for another, because
// API servers close every connection from an unauthenticated client.
func (c *healthCheck) wait(ctx context.Context, next time.Duration) bool {
	lost, requested := c.lost, c.checkNow
	if c.failures > 0 {
		lost, requested = nil, nil
	}
	select {
	case <-time.After(sleep.Jitter(next)):
	case <-lost:
		shortLived := time.Since(c.opened) < c.o.Interval
		c.drop()
		c.failures = 1
		if shortLived {
			return sleep.About(ctx, c.o.Interval) == nil
		}
	case <-requested:
	case <-ctx.Done():
		return false
	}
	return true
}

// probe checks the backend once. answered reports whether it responded at all, ready or not.
func (c *healthCheck) probe(ctx context.Context) (answered bool, err error) {
	if c.conn != nil && c.conn.Err() != nil {
		c.drop()
	}
	if c.conn == nil {
		if err := c.connect(ctx); c.conn == nil {
			return false, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.o.ReadyTimeout)
	defer cancel()
	request := &http.Request{Method: http.MethodGet, Host: c.o.Name, Header: http.Header{"User-Agent": {"rekindle"}},
		URL: &url.URL{Scheme: "https", Host: c.o.Name, Path: "/readyz", RawQuery: "exclude=kms-providers"}} // a KMS outage hits all masters
	response, err := c.conn.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return false, fmt.Errorf("/readyz: %w", err)
	}
	c.pings = response.ProtoMajor == 2
	checks, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	if err := errors.Join(err, response.Body.Close()); err != nil {
		return true, fmt.Errorf("/readyz: %w", err)
	}
	if bytes.Contains(checks, []byte("[-]shutdown failed")) {
		return true, errStopping
	}
	// If anonymous requests are disabled, the response is 401 or 403, which still shows that the server is up.
	if response.StatusCode >= 500 {
		return true, fmt.Errorf("/readyz: %s", response.Status)
	}
	return true, nil
}

// connect opens the connection, with a deadline for each step. Without CAs it only tests TCP and keeps no connection.
func (c *healthCheck) connect(ctx context.Context) error {
	lost := make(chan struct{})
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		conn, err := connect(ctx, address, c.o.Timeout)
		if err != nil {
			return nil, unreachable{err}
		}
		return &closeNotifier{Conn: conn, lost: lost}, nil
	}
	var roots *x509.CertPool
	if c.o.Roots != nil {
		roots = c.o.Roots()
	}
	if roots == nil {
		conn, err := dial(ctx, "tcp", c.address)
		if err != nil {
			return err
		}
		return conn.Close()
	}
	config := &tls.Config{RootCAs: roots, ServerName: c.o.Name, MinVersion: tls.VersionTLS12}
	if c.o.Identity != nil {
		if identity := c.o.Identity(); identity != nil {
			config.Certificates = []tls.Certificate{*identity}
		}
	}
	transport := &http.Transport{
		DialContext:         dial,
		TLSHandshakeTimeout: c.o.Timeout,
		TLSClientConfig:     config,
		ForceAttemptHTTP2:   true,
		HTTP2:               &http.HTTP2Config{SendPingTimeout: c.o.Interval, PingTimeout: c.o.Timeout},
	}
	conn, err := transport.NewClientConn(ctx, "https", c.address)
	if err != nil {
		return err
	}
	c.conn, c.opened, c.lost = conn, time.Now(), lost
	return nil
}

// drop closes the connection.
func (c *healthCheck) drop() {
	if c.conn != nil {
		_ = c.conn.Close() // it may be closed already
	}
	c.conn, c.lost, c.pings = nil, nil, false
}

// closeNotifier signals when a connection is closed. HTTP/2 closes it when a ping times out or the backend disconnects.
type closeNotifier struct {
	net.Conn
	lost chan struct{}
	once sync.Once
}

func (w *closeNotifier) Close() error {
	w.once.Do(func() { close(w.lost) })
	return w.Conn.Close()
}
