package join

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"rekindle/agent/config"
	"rekindle/agent/pki"
)

// ServerOptions configures who may join and how the master verifies them.
type ServerOptions struct {
	// Cluster, Account, Partition and Region are the master's own.
	Cluster, Account, Partition, Region string
	// STS is the endpoint that proofs must be signed for and that the master calls: https://sts.<region>.<suffix>/, or an override.
	STS *url.URL
	// PublicSTS is the region's default endpoint, which user tokens are normally signed for. If nil, only STS is accepted.
	PublicSTS *url.URL
	// TwinSTS, if set, is also accepted in nodes' proofs, and called for those. Nodes turn `fips` on or off later than the masters.
	TwinSTS *url.URL
	// HTTP is the client for STS. Redirects are never followed, regardless of its settings.
	HTTP *http.Client
	// Instances looks up instances and omits those that EC2 does not know. See DescribeInstances.
	Instances func(ctx context.Context, ids []string) (map[string]Instance, error)
	// Tags returns the cluster and role from an instance's tags, or "" for either if unset. It returns an error if the tags conflict.
	Tags func(tags map[string]string) (cluster, role string, err error)
	// Authority returns the kubernetes CA with its key. It is called for every granted request, to pick up rotations.
	Authority func(ctx context.Context) (*pki.Authority, error)
	// Life is how long the certificates are valid.
	Life time.Duration
	// IAMRoles and Roles come from config.Join.
	IAMRoles, Roles []string
	Limits          Limits
	// IAMIdentities lists the IAM identities that may use the API server.
	IAMIdentities []config.IAMIdentity
	// ExtraHandlers maps paths to handlers for nodes that have joined. Each handler must verify the client certificate itself.
	ExtraHandlers map[string]http.Handler
	// Observe is called for every answered join request and every refused nonce request. instance is the ID that the request claimed,
	// or "" if it was not parsed.
	Observe func(reason Reason, instance string, took time.Duration)
	Logger  *slog.Logger
}

// Server signs certificates for the cluster's instances. It is safe for concurrent use.
type Server struct {
	o            ServerOptions
	log          *slog.Logger
	http         *http.Client
	sts          *url.URL
	iamRoles     map[string]bool
	proofs       proofParser
	iamAuth      *iamAuthenticator
	nonces       *nonces
	requests     *requestLimiter
	conns        *connLimiter
	lookups      *instanceBatcher
	busy         atomic.Int64 // Busy refusals that were not logged
	busyLoggedAt atomic.Int64 // Unix time of the last logged Busy refusal
}

// NewServer validates the options and returns a server. It makes no request.
func NewServer(o ServerOptions) (*Server, error) {
	for name, missing := range map[string]bool{
		"cluster": o.Cluster == "", "account": o.Account == "", "partition": o.Partition == "", "region": o.Region == "",
		"STS": o.STS == nil || o.STS.Host == "", "EC2": o.Instances == nil, "tags": o.Tags == nil,
		"authority": o.Authority == nil, "life": o.Life <= 0,
	} {
		if missing {
			return nil, fmt.Errorf("join server: no %s is known", name)
		}
	}
	roles, err := allowedRoles(o.IAMRoles, o.Partition, o.Account)
	if err != nil {
		return nil, fmt.Errorf("join server: %w", err)
	}
	if o.Observe == nil {
		o.Observe = func(Reason, string, time.Duration) {}
	}
	o.Limits = o.Limits.withDefaults()
	sts := &url.URL{Scheme: o.STS.Scheme, Host: o.STS.Host, Path: cmp.Or(o.STS.Path, "/")}
	return &Server{
		o: o, log: cmp.Or(o.Logger, slog.New(slog.DiscardHandler)), http: stsClient(o.HTTP, o.Limits.Verifications), sts: sts,
		iamRoles: roles, proofs: newProofParser(sts, o.Region, signedHeaders), iamAuth: newIAMAuthenticator(sts, o), nonces: newNonces(o.Cluster),
		requests: newRequestLimiter(o.Limits), conns: newConnLimiter(o.Limits), lookups: newInstanceBatcher(o.Instances),
	}, nil
}

// stsClient returns a client that reuses only from's transport, without redirects or cookies.
func stsClient(from *http.Client, parallel int) *http.Client {
	client := &http.Client{
		Timeout:       stsTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	if from != nil && from.Transport != nil {
		client.Transport = from.Transport
	} else if t, ok := http.DefaultTransport.(*http.Transport); ok {
		t = t.Clone()
		t.MaxIdleConnsPerHost = parallel // otherwise a mass join opens a TLS connection per proof
		client.Transport = t
	}
	return client
}

// Handler returns the protocol's HTTP handler. The caller must limit connections, as Serve does.
func (s *Server) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+NoncePath, s.serveNonce)
	mux.HandleFunc("POST "+JoinPath, s.serveJoin)
	mux.HandleFunc("POST "+ReviewPath, s.serveReview)
	for path, handler := range s.o.ExtraHandlers {
		mux.Handle("POST "+path, handler)
	}
	return mux
}

// InFlight returns the number of join requests in progress, including queued ones.
func (s *Server) InFlight() int {
	s.requests.mu.Lock()
	defer s.requests.mu.Unlock()
	return s.requests.inFlight
}

// Client timeouts. A request is at most 72 KiB, and a slow client holds a connection that others need.
const (
	headerTimeout   = 5 * time.Second
	readTimeout     = 10 * time.Second
	idleTimeout     = 15 * time.Second // between the nonce and the request the node gets its credentials from IMDS
	shutdownTimeout = 5 * time.Second  // for in-flight requests at shutdown
)

// Serve serves on the listeners until ctx is done, and then returns nil. If a listener fails, it closes all of them and returns the error.
func (s *Server) Serve(
	ctx context.Context, listeners []net.Listener, certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error),
) error {
	server := s.http1(ctx, certificate)
	running, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var serving sync.WaitGroup
	for _, l := range listeners {
		limited := newLimitListener(l, s.conns, s.recordConnRefusal)
		serving.Go(func() { stop(server.ServeTLS(limited, "", "")) })
	}
	<-running.Done()
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if server.Shutdown(grace) != nil {
		server.Close()
	}
	serving.Wait()
	s.lookups.wg.Wait() // lookups stop when their callers do
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("join server: %w", context.Cause(running))
}

// http1 returns an HTTP/1.1-only server without TLS resumption. A node sends two sequential requests every few weeks, so HTTP/2 and
// session tickets would only add attack surface.
func (s *Server) http1(ctx context.Context, certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)) *http.Server {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	return &http.Server{
		Handler:           s.Handler(),
		TLSConfig:         &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: certificate, SessionTicketsDisabled: true, ClientAuth: tls.RequestClientCert},
		Protocols:         &protocols,
		ReadHeaderTimeout: headerTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      readTimeout + s.o.Limits.Deadline,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    2 * MaxProof,
		BaseContext:       func(net.Listener) context.Context { return context.WithoutCancel(ctx) },
		ErrorLog:          slog.NewLogLogger(s.log.Handler(), slog.LevelDebug), // scanners and broken handshakes
	}
}

// recordConnRefusal counts and logs a connection that exceeded the per-address limit.
func (s *Server) recordConnRefusal(from netip.Addr) {
	s.o.Observe(Busy, "", 0)
	s.logRefusal(Busy, errors.New("too many connections from this address"), &attempt{from: from})
}
