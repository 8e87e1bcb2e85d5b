package join

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"rekindle/internal/sleep"
)

const (
	// stagger is the delay between connection attempts (RFC 8305). It keeps each stale address of a replaced master from costing a
	// full timeout.
	stagger = 250 * time.Millisecond
	// dialTimeout bounds one connection attempt. A master's kernel accepts connections even when its processes are busy.
	dialTimeout = 2 * time.Second
	// The handshake timeout starts short, so that a node quickly skips a hung master. A master serving thousands of nodes needs longer,
	// and a node that gives up loses its place in the accept queue. The timeout therefore grows each round, and the last candidate always
	// gets the maximum.
	minHandshakeTimeout, maxHandshakeTimeout = 2 * time.Second, 16 * time.Second
)

// connect returns a connection to the first reachable master, and the remaining candidates. conn is nil if no master is reachable.
//
// It dials directly instead of using net/http's transport. An HTTPS_PROXY cannot reach masters in the node's VPC, and would hide the
// node's address, which the master checks.
func (s *joinSession) connect(ctx context.Context, masters []string) (conn net.Conn, address string, left []string) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		address string
		conn    net.Conn
		err     error
	}
	results := make(chan result)
	rest, running := masters, 0
	for left = slices.Clone(masters); ; {
		if len(rest) > 0 {
			address := rest[0]
			go func() {
				conn, err := s.dial(ctx, address)
				select {
				case results <- result{address, conn, err}:
				case <-ctx.Done():
					if conn != nil {
						_ = conn.Close() // another master was faster; this one remains a candidate
					}
				}
			}()
			rest, running = rest[1:], running+1
		}
		if running == 0 {
			return nil, "", left
		}
		select {
		case r := <-results:
			running--
			left = slices.DeleteFunc(left, func(m string) bool { return m == r.address })
			if r.err == nil {
				return r.conn, r.address, left
			}
			s.recordFailure(ctx, r.address, fmt.Errorf("connect: %w", stripAddresses(r.err)))
		case <-time.After(stagger):
		case <-ctx.Done():
			return nil, "", left
		}
	}
}

func (s *joinSession) dial(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if s.Dial != nil {
		return s.Dial(ctx, "tcp", address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// handshake makes sure that the other end is a master of this cluster.
func (s *joinSession) handshake(ctx context.Context, conn net.Conn, last bool) (*tls.Conn, error) {
	limit := maxHandshakeTimeout
	if !last {
		limit = sleep.Backoff(s.rounds-1, minHandshakeTimeout, maxHandshakeTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	secure := tls.Client(conn, &tls.Config{
		RootCAs: s.roots, ServerName: ServerName(s.Cluster), MinVersion: tls.VersionTLS13,
	})
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, fmt.Errorf("TLS: %w", explainClock(stripAddresses(err), time.Now()))
	}
	return secure, nil
}

// clockError means that a certificate is outside its validity period according to this node's clock.
type clockError struct{ text string }

func (e *clockError) Error() string { return e.text }

// explainClock adds this node's time to a certificate validity error. Just after boot, the clock is as likely to be wrong as the
// certificate.
func explainClock(err error, now time.Time) error {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	if !ok || invalid.Reason != x509.Expired || invalid.Cert == nil {
		return err
	}
	const layout = "2006-01-02 15:04 MST"
	clock := "this node's clock says " + now.UTC().Format(layout)
	if now.Before(invalid.Cert.NotBefore) {
		return &clockError{"the certificate is not yet valid: " + clock + ", and it is valid from " +
			invalid.Cert.NotBefore.UTC().Format(layout)}
	}
	return &clockError{"the certificate has expired: " + clock + ", and it was valid until " +
		invalid.Cert.NotAfter.UTC().Format(layout)}
}

// stripAddresses removes addresses and ports from a connection error, so that repeated failures produce the same message.
func stripAddresses(err error) error {
	if operation, ok := errors.AsType[*net.OpError](err); ok {
		err = operation.Err
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return errors.New("no answer in time")
	}
	return err
}
