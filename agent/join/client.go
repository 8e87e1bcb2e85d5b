package join

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"rekindle/agent/pki"
	"rekindle/agent/status/progress"
)

// defaultJoinTimeout bounds Join when its context has no deadline.
const defaultJoinTimeout = 15 * time.Minute

// Client requests this node's certificates from a master. It implements pki.Joiner.
type Client struct {
	Cluster  string
	Instance string // this instance's id
	Node     string // the name of its Kubernetes Node
	// Masters returns the candidate join servers as "host:port". It is called before every round, because masters come and go.
	Masters func(ctx context.Context) ([]string, error)
	// Prove presigns a GetCallerIdentity request with the given signing time and signed headers.
	Prove func(ctx context.Context, headers map[string]string, at time.Time) (url string, err error)
	// Dial overrides the default dialer. It may be nil.
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
	Logger *slog.Logger
}

var _ pki.Joiner = (*Client)(nil)

// Join implements pki.Joiner. It retries until ctx is done, because a failed master recovers or is replaced, and an instance's tags
// can take a while to appear in EC2.
func (c *Client) Join(ctx context.Context, roots []*x509.Certificate, requests []pki.Request) ([][]byte, error) {
	if len(requests) == 0 {
		return nil, nil
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultJoinTimeout)
		defer cancel()
	}
	s, err := c.newJoinSession(roots, requests)
	if err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	began := time.Now()
	defer func() { s.endWait() }()
	for s.waiting(ctx, "one of the masters"); ; s.reportWait(ctx) {
		certificates, err := s.round(ctx)
		if err == nil {
			s.log.Info("a master signed", "master", s.current, "certificates", len(certificates), "took", time.Since(began))
			return certificates, nil
		}
		select {
		case <-time.After(s.backoff(err)):
		case <-ctx.Done():
			return nil, s.finalError(ctx)
		}
	}
}

// round tries the masters until one signs, or refuses for a reason that makes it pointless to try the others now. The error
// determines the backoff before the next round.
func (s *joinSession) round(ctx context.Context) ([][]byte, error) {
	if err := s.refreshMasters(ctx); err != nil {
		return nil, err
	}
	s.rounds++
	roundErr := errUnreached
	for left := s.order(); len(left) > 0; {
		conn, address, rest := s.connect(ctx, left)
		if conn == nil {
			break
		}
		left = rest
		certificates, err := s.tryMaster(ctx, conn, address, len(left) == 0)
		if err == nil {
			return certificates, nil
		}
		if local, ok := errors.AsType[*localError](err); ok {
			s.localErr = local
			return nil, err
		}
		s.recordFailure(ctx, address, err)
		if r, ok := errors.AsType[*refusedError](err); ok {
			roundErr = err
			if r.Reason != Unavailable { // only Unavailable is specific to this master's access to AWS
				break
			}
		}
	}
	return nil, roundErr
}

// refreshMasters updates the list of masters. If discovery fails, it keeps the previous list.
func (s *joinSession) refreshMasters(ctx context.Context) error {
	s.localErr = nil
	masters, err := s.Masters(ctx)
	if err == nil {
		s.setMasters(masters)
	}
	switch {
	case len(s.candidates) > 0:
		return nil
	case err != nil:
		s.localErr = &localError{"masters", err}
		return s.localErr
	}
	return errNoMaster
}

// reportWait shows why the node is still waiting in `rekindle status`, and logs each change.
func (s *joinSession) reportWait(ctx context.Context) {
	why := s.summary()
	if why == s.lastReported {
		return
	}
	s.lastReported = why
	reason, hint := s.diagnose()
	s.log.Info("no certificates yet", "reason", reason, "why", why, "hint", hint)
	s.waiting(ctx, why+" ("+hint+")")
}

func (s *joinSession) waiting(ctx context.Context, forWhat string) {
	s.endWait()
	s.endWait = progress.Waiting(ctx, "join: a master's answer", forWhat)
}
