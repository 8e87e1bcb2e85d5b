package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"time"

	"rekindle/agent/node/peer"
	"rekindle/agent/pki"
	"rekindle/test/bench"
)

const (
	questions = 500 // requests per batch
	batches   = 20
)

// rates are the link speeds to simulate. An m5.large can burst to 10 Gbit/s for a few minutes.
var rates = []string{"10gbit", "5gbit"}

// measureCost compares direct and proxied connections to a server. It measures TLS, which all API traffic uses, and plain TCP, where the
// proxy's share of the cost is larger. Rate-limited links require root.
func measureCost(ctx context.Context, r *report, pairs int, lines bool, log *slog.Logger) error {
	authority, err := pki.New(pki.Kubernetes, "ECDSA-P256", time.Hour, time.Now())
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.CertificatePEM())
	encrypted := &master{name: "tls", address: anyPort}
	if err := encrypted.certify(authority); err != nil {
		return err
	}
	err = encrypted.compare(ctx, roots, func(c *comparison) error {
		return c.throughput(r, "proxy_throughput", pairs, log)
	})
	if err != nil {
		return err
	}
	err = (&master{name: "tcp", address: anyPort}).compare(ctx, nil, func(c *comparison) error {
		return errors.Join(c.throughput(r, "proxy_throughput_tcp", pairs, log), c.latency(r))
	})
	if err != nil || !lines {
		return err
	}
	for i, rate := range rates {
		if err := compareAt(ctx, r, masters+i, rate, authority, roots, pairs, log); err != nil {
			return fmt.Errorf("%s: %w", rate, err)
		}
	}
	return nil
}

// compareAt compares TLS transfers from a server behind a rate-limited link. The client reaches the proxy over loopback. number selects
// the namespace and must not be reused, because the kernel takes a while to remove one.
func compareAt(ctx context.Context, r *report, number int, rate string, authority *pki.Authority, roots *x509.CertPool, pairs int, log *slog.Logger) error {
	space, err := newNamespace(ctx, number)
	if err != nil {
		return err
	}
	m := &master{name: rate, space: space, address: netip.AddrPortFrom(space.inside, 6443)}
	if err := errors.Join(space.limit(ctx, rate), m.certify(authority)); err != nil {
		return errors.Join(err, m.remove())
	}
	return m.compare(ctx, roots, func(c *comparison) error {
		return c.throughput(r, "proxy_throughput_"+rate, pairs, log)
	})
}

// comparison is a bulk data server and a client with one direct and one proxied connection to it.
type comparison struct {
	direct, proxied net.Conn
	server, proxy   int // PIDs
}

// compare starts the processes and calls do.
func (m *master) compare(ctx context.Context, roots *x509.CertPool, do func(*comparison) error) (err error) {
	m.order.Bulk = true
	defer func() { err = errors.Join(err, m.remove()) }()
	if err := m.start(ctx); err != nil {
		return err
	}
	p, err := startProcess(ctx, nil, order{To: m.address})
	if err != nil {
		return err
	}
	defer p.kill()
	c := &comparison{server: m.process.Cmd.Process.Pid, proxy: p.Cmd.Process.Pid}
	if c.direct, err = dialBulk(ctx, m.address.String(), roots); err != nil {
		return err
	}
	defer c.direct.Close()
	if c.proxied, err = dialBulk(ctx, p.address.String(), roots); err != nil {
		return err
	}
	defer c.proxied.Close()
	return do(c)
}

// dialBulk connects, with TLS if roots are given.
func dialBulk(ctx context.Context, at string, roots *x509.CertPool) (net.Conn, error) {
	if roots == nil {
		return new(net.Dialer).DialContext(ctx, "tcp", at)
	}
	return (&tls.Dialer{Config: &tls.Config{
		RootCAs: roots, ServerName: peer.APIName(cluster), NextProtos: []string{"h2"}, MinVersion: tls.VersionTLS12,
	}}).DialContext(ctx, "tcp", at)
}

// latency prints how much the proxy adds to the median round trip of a small request.
func (c *comparison) latency(r *report) error {
	took := map[net.Conn][]time.Duration{}
	buffer := make([]byte, 256)
	for range batches {
		for _, conn := range []net.Conn{c.direct, c.proxied} {
			for range questions {
				began := time.Now()
				if err := fetch(conn, len(buffer), buffer); err != nil {
					return err
				}
				took[conn] = append(took[conn], time.Since(began))
			}
		}
	}
	median := func(conn net.Conn) float64 {
		return bench.Median(took[conn], func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 })
	}
	r.line("proxy_added_latency_us_p50", median(c.proxied)-median(c.direct), "us",
		fmt.Sprintf("direct %.1f  proxied %.1f", median(c.direct), median(c.proxied)))
	return nil
}

// fetch asks for n bytes and reads them.
func fetch(conn net.Conn, n int, buffer []byte) error {
	if err := binary.Write(conn, binary.BigEndian, uint64(n)); err != nil {
		return err
	}
	for n > 0 {
		got, err := conn.Read(buffer[:min(n, len(buffer))])
		if err != nil {
			return err
		}
		n -= got
	}
	return nil
}

// serveBulk reads byte counts from each connection and responds with that many bytes.
func serveBulk(ctx context.Context, l net.Listener) error {
	for {
		conn, err := l.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		go answerBulk(conn)
	}
}

func answerBulk(conn net.Conn) {
	defer conn.Close()
	data := make([]byte, chunk)
	for {
		var n uint64
		if err := binary.Read(conn, binary.BigEndian, &n); err != nil {
			return // the client went away
		}
		for ; n > 0; n -= min(n, chunk) {
			if _, err := conn.Write(data[:min(n, chunk)]); err != nil {
				return
			}
		}
	}
}
