// Package relay passes an API server's requests on to a member of etcd on another node. A learner serves no API server, so a new master
// uses a relay until its own member votes.
//
// The relay terminates HTTP/2. It can therefore ask the API server to reconnect, and no request in flight fails.
package relay

import (
	"cmp"
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"

	"rekindle/agent/etcd/peers"
)

const (
	// connectTimeout bounds a connection's handshake, on either side.
	connectTimeout = 5 * time.Second
	// silentAfter is how long the member may be silent before it gets a ping, and how long its answer may take. With less, etcd refuses
	// the pings as too frequent.
	silentAfter = 10 * time.Second
	// drainFor is how long requests get to finish when the relay closes. Watches never do, so it always takes this long.
	drainFor = time.Second
)

// Options configure a relay. Without the two TLS configurations it uses plain HTTP/2.
type Options struct {
	Address        string // the IP address to listen on; the kernel chooses the port
	To             peers.Endpoint
	Server, Client *tls.Config
}

// Relay is a running relay.
type Relay struct {
	Port uint16

	server    *http.Server
	transport *http.Transport
	served    chan struct{}
}

// Listen starts a relay. The caller closes it.
func Listen(ctx context.Context, o Options) (*Relay, error) {
	target, err := url.Parse(o.To.URL)
	if err != nil {
		return nil, err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(o.Address, "0"))
	if err != nil {
		return nil, err
	}

	protocols := new(http.Protocols)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	address := net.JoinHostPort(cmp.Or(o.To.Address, target.Hostname()), target.Port())
	r := &Relay{Port: listener.Addr().(*net.TCPAddr).AddrPort().Port(), served: make(chan struct{})}
	r.transport = &http.Transport{
		Protocols: protocols, TLSClientConfig: o.Client, TLSHandshakeTimeout: connectTimeout, DisableCompression: true,
		HTTP2: &http.HTTP2Config{SendPingTimeout: silentAfter, PingTimeout: silentAfter},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, address)
		},
	}

	quiet := log.New(io.Discard, "", 0) // the API server logs the errors of its requests
	r.server = &http.Server{
		Protocols: protocols, TLSConfig: o.Server, ReadHeaderTimeout: connectTimeout, ErrorLog: quiet,
		HTTP2: &http.HTTP2Config{MaxConcurrentStreams: 1 << 20}, // as many as etcd allows
		Handler: &httputil.ReverseProxy{
			Rewrite: func(p *httputil.ProxyRequest) { p.SetURL(target) }, Transport: r.transport, FlushInterval: -1, ErrorLog: quiet,
		},
	}
	go r.serve(listener)
	return r, nil
}

// serve returns when the relay is closed.
func (r *Relay) serve(listener net.Listener) {
	defer close(r.served)
	if r.server.TLSConfig == nil {
		_ = r.server.Serve(listener)
		return
	}
	_ = r.server.ServeTLS(listener, "", "")
}

// Close asks the clients to send their next requests over new connections, and then ends the requests that are left.
func (r *Relay) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), drainFor)
	defer cancel()
	_ = r.server.Shutdown(ctx) // it fails while watches are open
	_ = r.server.Close()
	r.transport.CloseIdleConnections()
	<-r.served
}
