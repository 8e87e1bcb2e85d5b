package podidentity

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"
	"golang.org/x/time/rate"
	"k8s.io/utils/lru"
)

const (
	masterTimeout = 10 * time.Second // for one master's answer
	// refreshBefore is how long before their expiry credentials are replaced. SDKs ask for newer ones 5 to 15 minutes before.
	refreshBefore = 20 * time.Minute
	// refreshWait is how long a pod waits for new credentials while its old ones are valid. botocore gives up after two seconds.
	refreshWait = time.Second
)

// Each address may cause this many requests to the masters, so one pod can flood neither them nor the log. A working pod needs one every 40
// minutes. The burst is for pods on the host network, which share an address.
const (
	requestsPerSecond = 1
	requestBurst      = 50
	cacheSize         = 4096 // tokens, and addresses: several times the pods of the largest instance
)

// Server answers the AWS SDKs in this node's pods.
type Server struct {
	masters func(context.Context) ([]string, error)
	client  func() (*http.Client, error)
	logger  *slog.Logger

	requests    singleflight.Group
	credentials *lru.Cache // *Credentials by the token's digest
	limiters    *lru.Cache // *rate.Limiter by the pod's address
	queues      sync.Map   // *queue by the master's address
}

// NewServer returns a Server. masters lists the join servers as "host:port", and client connects to them with the node's certificate.
func NewServer(masters func(context.Context) ([]string, error), client func() (*http.Client, error), logger *slog.Logger) *Server {
	return &Server{masters: masters, client: client, logger: logger, credentials: lru.New(cacheSize), limiters: lru.New(cacheSize)}
}

// Serve answers until ctx ends.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/credentials", s.serve)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: maxBody,
		ErrorLog: slog.NewLogLogger(s.logger.Handler(), slog.LevelDebug)}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(l); ctx.Err() == nil {
		return err
	}
	return nil
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	token := strings.TrimSpace(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	if token == "" {
		respond(w, nil, refuse("BadToken", "the request has no token: does the pod have AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE?"))
		return
	}
	address, _, _ := net.SplitHostPort(r.RemoteAddr)
	credentials, refusal := s.lookup(r.Context(), address, token)
	respond(w, credentials, refusal)
}

// lookup returns a token's credentials. While no master answers, it returns cached ones until they expire.
func (s *Server) lookup(ctx context.Context, address, token string) (*Credentials, *Refusal) {
	key := fmt.Sprintf("%x", sha256.Sum256([]byte(token)))
	var cached *Credentials
	var timeout <-chan time.Time
	if found, ok := s.credentials.Get(key); ok && time.Now().Before(found.(*Credentials).Expiration) {
		if cached = found.(*Credentials); time.Until(cached.Expiration) > refreshBefore {
			return cached, nil
		}
		timeout = time.After(refreshWait)
	}
	// The request outlives this caller: its retry, or another process of the pod, gets the result.
	done := s.requests.DoChan(key, func() (any, error) { return s.refresh(context.WithoutCancel(ctx), address, key, token) })
	select {
	case <-timeout:
		return cached, nil
	case result := <-done:
		refusal, refused := errors.AsType[*Refusal](result.Err)
		switch {
		case !refused:
			return result.Val.(*Credentials), nil
		case cached != nil && refusal.temporary():
			return cached, nil
		}
		return nil, refusal
	}
}

// refresh gets new credentials and caches them. Its error is a *Refusal.
func (s *Server) refresh(ctx context.Context, address, key, token string) (*Credentials, error) {
	limiter, ok := s.limiters.Get(address)
	if !ok {
		limiter = rate.NewLimiter(requestsPerSecond, requestBurst)
		s.limiters.Add(address, limiter)
	}
	if !limiter.(*rate.Limiter).Allow() {
		return nil, refuse("TooManyRequests", "%s sends more than one request per second: see its earlier errors", address)
	}
	ctx, cancel := context.WithTimeout(ctx, 3*masterTimeout)
	defer cancel()
	credentials, err := s.fetch(ctx, token)
	if err == nil {
		s.credentials.Add(key, credentials)
		return credentials, nil
	}
	refusal, ok := errors.AsType[*Refusal](err)
	if !ok {
		refusal = refuse("NoMaster", "%v", err)
	}
	if !refusal.temporary() {
		s.credentials.Remove(key)
	}
	s.logger.Warn("no credentials for a pod", "reason", refusal.Code, "error", refusal.Message, "address", address)
	return nil, refusal
}

// fetch tries the masters in order until one gives a final answer.
func (s *Server) fetch(ctx context.Context, token string) (*Credentials, error) {
	masters, err := s.masters(ctx)
	if err != nil {
		return nil, err
	}
	errs := []error{errors.New("no master answered")}
	for _, master := range masters {
		credentials, err := s.queueOf(master).ask(ctx, token)
		if refusal := (*Refusal)(nil); err == nil || errors.As(err, &refusal) && !refusal.temporary() {
			return credentials, err
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

func (s *Server) queueOf(master string) *queue {
	q, _ := s.queues.LoadOrStore(master, &queue{master: master, client: s.client})
	return q.(*queue)
}
