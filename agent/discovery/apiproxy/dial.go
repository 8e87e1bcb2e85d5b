package apiproxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"rekindle/internal/sleep"
)

const (
	// hedgeDelay is how long a dial may be pending before the next backend is tried in parallel. A master in the same region responds
	// within milliseconds. A longer delay makes clients wait for a dead master; a shorter one opens more connections that are not used.
	hedgeDelay = 250 * time.Millisecond
	// attemptTimeout bounds one dial. It allows for retransmitting a lost SYN, which Linux does after 1 s.
	attemptTimeout = 1500 * time.Millisecond
	// userTimeout is how long sent data or keepalive probes may stay unacknowledged. Health checks detect a dead master sooner; this
	// covers the failures they miss.
	userTimeout = 6 * time.Second
)

// dialed is the result of one dial attempt.
type dialed struct {
	conn *net.TCPConn
	to   *backend
	err  error
}

var errNoBackend = errors.New("no API server is known yet")

// dial connects to a backend. It cycles through the backends until Options.DialTime expires.
func (p *Proxy) dial(ctx context.Context) (*net.TCPConn, *backend, error) {
	ctx, cancel := context.WithTimeout(ctx, p.o.DialTime)
	defer cancel()
	err := errNoBackend
	for {
		conn, to, failed := p.round(ctx)
		if conn != nil {
			return conn, to, nil
		}
		if failed != nil {
			err = failed
		}
		if sleep.For(ctx, hedgeDelay) != nil {
			return nil, nil, err
		}
	}
}

// round tries every backend once, moving on when one fails or is slow. The first connection wins.
func (p *Proxy) round(ctx context.Context) (*net.TCPConn, *backend, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan dialed)
	var errs []error
	rest, running := p.order(), 0
	for {
		if len(rest) > 0 {
			p.try(ctx, rest[0], results)
			rest, running = rest[1:], running+1
		}
		if running == 0 {
			return nil, nil, errors.Join(errs...)
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.conn, r.to, nil
			}
			errs, running = append(errs, fmt.Errorf("%s: %w", r.to.Instance, r.err)), running-1
		case <-time.After(hedgeDelay):
		case <-ctx.Done():
			return nil, nil, errors.Join(append(errs, context.Cause(ctx))...)
		}
	}
}

// try dials a backend in the background and sends the result, unless ctx ends first.
func (p *Proxy) try(ctx context.Context, b *backend, results chan<- dialed) {
	p.dials(b, 1)
	p.work.Go(func() {
		defer p.dials(b, -1)
		began := time.Now()
		conn, err := connect(ctx, b.Address.String(), attemptTimeout)
		switch {
		case err == nil:
			p.metrics.dial.Observe(time.Since(began).Seconds())
		case ctx.Err() == nil:
			p.dialFailed(b, err)
		}
		select {
		case results <- dialed{conn, b, err}:
		case <-ctx.Done():
			if conn != nil {
				reset(conn)
			}
		}
	})
}

func (p *Proxy) dials(b *backend, n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b.dialing += n
	p.forget(b)
}

// dialFailed counts a failed dial and marks the backend as suspect, unless the cause is local.
func (p *Proxy) dialFailed(b *backend, err error) {
	var timeout net.Error
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		p.metrics.failed(failRefused)
	case errors.As(err, &timeout) && timeout.Timeout():
		p.metrics.failed(failTimeout)
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE), errors.Is(err, syscall.ENOMEM),
		errors.Is(err, syscall.ENOBUFS), errors.Is(err, syscall.EADDRNOTAVAIL):
		p.metrics.failed(failLocal)
		return
	default:
		p.metrics.failed(failDial)
	}
	p.mu.Lock()
	b.suspect = true
	p.mu.Unlock()
	b.requestCheck()
}

// connect opens a TCP connection that detects an unresponsive peer.
func connect(ctx context.Context, address string, timeout time.Duration) (*net.TCPConn, error) {
	d := net.Dialer{
		Timeout:         timeout,
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second, Count: 4},
		Control: func(_, _ string, raw syscall.RawConn) error {
			var set error
			err := raw.Control(func(fd uintptr) {
				set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(userTimeout.Milliseconds()))
			})
			return errors.Join(err, set)
		},
	}
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return conn.(*net.TCPConn), nil
}
