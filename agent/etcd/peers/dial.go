package peers

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

// Options configures a Client.
type Options struct {
	Endpoints []Endpoint
	TLS       *tls.Config   // with the client's certificate; its ServerName is not used. nil: plaintext
	Timeout   time.Duration // of one request; 0: 5 s
	LocalAddr net.IP        // the source address; nil: chosen by the system
	Logger    *slog.Logger  // nil: silent
}

const (
	defaultTimeout = 5 * time.Second
	// grace is how long to wait for a better response once an acceptable one has arrived.
	grace = time.Second
)

// Client is a client for a set of etcd members. It is safe for concurrent use.
type Client struct {
	conns   []*memberConn
	http    *http.Client // for data that the gRPC API does not expose
	timeout time.Duration
	cluster atomic.Uint64 // 0: not known yet
	logger  *slog.Logger
}

var _ Cluster = (*Client)(nil)

// memberConn is a member with its own connection, so that an unresponsive member does not block the others.
type memberConn struct {
	Endpoint
	client *clientv3.Client
	// These share client's connection. clientv3's own methods wait for a connection until the deadline and then report only the timeout.
	// Its maintenance methods also dial again for each call.
	cluster     pb.ClusterClient
	maintenance pb.MaintenanceClient
}

// Dial sets up connections without waiting for them. It returns ErrNotDefined if there are no endpoints; any other error means invalid
// options. The Client outlives ctx and must be closed.
func Dial(ctx context.Context, o Options) (*Client, error) {
	if len(o.Endpoints) == 0 {
		return nil, ErrNotDefined
	}
	c := &Client{timeout: o.Timeout, logger: o.Logger}
	if c.timeout <= 0 {
		c.timeout = defaultTimeout
	}
	if c.logger == nil {
		c.logger = slog.New(slog.DiscardHandler)
	}
	dial, err := o.dialer()
	if err != nil {
		return nil, err
	}
	config := o.config(context.WithoutCancel(ctx), dial)
	c.http = &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: config.TLS,
		DialContext: func(ctx context.Context, _, host string) (net.Conn, error) { return dial(ctx, host) },
	}}
	for _, e := range o.Endpoints {
		config.Endpoints = []string{e.URL}
		client, err := clientv3.New(config)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("%s: %w", e.Name, err), c.Close())
		}
		client.ActiveConnection().Connect() // otherwise the first request pays for the handshake
		c.conns = append(c.conns, &memberConn{
			Endpoint: e, client: client,
			cluster:     pb.NewClusterClient(client.ActiveConnection()),
			maintenance: pb.NewMaintenanceClient(client.ActiveConnection()),
		})
	}
	return c, nil
}

// Local returns a client for a single endpoint, or ErrNotDefined if c does not have that endpoint. c owns the client: do not close it.
func (c *Client) Local(e Endpoint) (*clientv3.Client, error) {
	conn, err := c.connTo(e)
	if err != nil {
		return nil, err
	}
	return conn.client, nil
}

func (c *Client) connTo(e Endpoint) (*memberConn, error) {
	for _, conn := range c.conns {
		if conn.Endpoint == e {
			return conn, nil
		}
	}
	return nil, fmt.Errorf("%s at %s: %w", e.Name, e.URL, ErrNotDefined)
}

// Close closes all connections.
func (c *Client) Close() error {
	var errs []error
	for _, conn := range c.conns {
		errs = append(errs, conn.client.Close())
	}
	return errors.Join(errs...)
}

// dialer returns a function that connects to an endpoint's address, given the host:port of its URL.
func (o Options) dialer() (func(ctx context.Context, host string) (net.Conn, error), error) {
	addresses, names := map[string]string{}, map[string]bool{}
	for _, e := range o.Endpoints {
		host, address, err := e.resolve(o.TLS != nil)
		if err != nil {
			return nil, fmt.Errorf("endpoint %q: %w", e.Name, err)
		}
		if other, ok := addresses[host]; ok && other != address {
			return nil, fmt.Errorf("endpoint %q: %s stands for both %s and %s", e.Name, host, other, address)
		}
		if names[e.Name] {
			return nil, fmt.Errorf("endpoint %q: duplicate name", e.Name)
		}
		names[e.Name] = true
		addresses[host] = address
	}
	dialer := &net.Dialer{Timeout: defaultTimeout}
	if o.LocalAddr != nil {
		dialer.LocalAddr = &net.TCPAddr{IP: o.LocalAddr}
	}
	return func(ctx context.Context, host string) (net.Conn, error) {
		address, ok := addresses[host]
		if !ok {
			return nil, fmt.Errorf("%s is not the address of any endpoint", host)
		}
		return dialer.DialContext(ctx, "tcp", address)
	}, nil
}

// config returns the client configuration, without endpoints.
func (o Options) config(ctx context.Context, dial func(ctx context.Context, host string) (net.Conn, error)) clientv3.Config {
	config := clientv3.Config{
		Context: ctx, Logger: zap.NewNop(),
		MaxUnaryRetries: 1, // this package retries: clientv3 would retry until the deadline and report only the timeout
		// gRPC allows no shorter interval; etcd refuses pings on connections without requests (grpc-keepalive-min-time).
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 3 * time.Second,
		DialOptions: []grpc.DialOption{
			// gRPC passes the URL's host:port, and uses no proxy when a dialer is set.
			grpc.WithContextDialer(dial),
			// Reconnect within seconds of a member's return. gRPC's default backoff grows to two minutes.
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 2 * time.Second},
				MinConnectTimeout: 3 * time.Second,
			}),
		},
	}
	if o.TLS != nil {
		config.TLS = o.TLS.Clone()
		config.TLS.ServerName = "" // each certificate is checked against the host of its own endpoint
	}
	return config
}

// resolve returns the URL's host:port, and the IP address and port that it maps to.
func (e Endpoint) resolve(secure bool) (host, address string, err error) {
	u, err := url.Parse(e.URL)
	if err != nil {
		return "", "", err
	}
	switch {
	case u.Scheme != "https" && u.Scheme != "http":
		return "", "", fmt.Errorf("%q: a client URL begins with https:// or http://", e.URL)
	case secure && u.Scheme == "http":
		return "", "", fmt.Errorf("%q would use plaintext although certificates are configured: write https", e.URL)
	case !secure && u.Scheme == "https":
		return "", "", fmt.Errorf("%q needs a client certificate, and there is none", e.URL)
	case u.Port() == "" || u.Hostname() == "":
		return "", "", fmt.Errorf("%q: a client URL has a host and a port", e.URL)
	}
	ip, err := netip.ParseAddr(e.Address)
	if err != nil {
		return "", "", fmt.Errorf("address of %s: %w", u.Hostname(), err)
	}
	return u.Host, net.JoinHostPort(ip.String(), u.Port()), nil
}
