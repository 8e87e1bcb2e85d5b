package join

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"rekindle/agent/pki"
	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

// maxCandidates limits the number of masters to try, however many discovery returns.
const maxCandidates = 64

// Backoff ranges between rounds. A lost master is replaced quickly. A refusal needs a change in EC2, which takes minutes or an operator.
const (
	minBackoff, maxBackoff               = 250 * time.Millisecond, 15 * time.Second
	minBusyBackoff, maxBusyBackoff       = time.Second, 15 * time.Second // on top of Retry-After
	minRefusedBackoff, maxRefusedBackoff = 5 * time.Second, time.Minute
)

// joinSession holds the requests and retry state of one Join call.
type joinSession struct {
	*Client
	log      *slog.Logger
	roots    *x509.CertPool
	requests []pki.Request
	csrs     []*pki.CSR

	rounds       int
	candidates   []string         // masters, in the order of their rank for this instance
	failures     map[string]int   // by master, in this call
	lastErr      map[string]error // the latest failure, by master
	localErr     *localError      // the local failure that ended this round
	current      string           // the master tried most recently
	lastReported string
	endWait      progress.WaitFunc

	kind        string // failure kind of the last backoff
	consecutive int    // consecutive backoffs of that kind
}

func (c *Client) newJoinSession(roots []*x509.Certificate, requests []pki.Request) (*joinSession, error) {
	s := &joinSession{
		Client: c, log: cmp.Or(c.Logger, slog.New(slog.DiscardHandler)), roots: x509.NewCertPool(), requests: requests,
		failures: map[string]int{}, lastErr: map[string]error{}, endWait: func() {},
	}
	for _, root := range roots {
		s.roots.AddCert(root)
	}
	for _, r := range requests {
		csr, err := pki.ParseCSR(r.CSR)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.Name, err)
		}
		s.csrs = append(s.csrs, csr)
	}
	return s, nil
}

// setMasters ranks the masters by a hash of their address and this instance's ID. This spreads nodes evenly across masters, regardless
// of the input order.
func (s *joinSession) setMasters(masters []string) {
	var valid []string
	for _, address := range masters {
		if _, _, err := net.SplitHostPort(address); err != nil {
			s.log.Warn("ignoring an invalid master address", "master", address, "err", err)
			continue
		}
		valid = append(valid, address)
	}
	slices.SortFunc(valid, func(a, b string) int {
		return cmp.Or(cmp.Compare(s.rank(a), s.rank(b)), cmp.Compare(a, b))
	})
	valid = slices.Compact(valid)
	s.candidates = valid[:min(len(valid), maxCandidates)]
}

func (s *joinSession) rank(address string) uint64 {
	sum := sha256.Sum256([]byte(s.Instance + "|" + address))
	return binary.BigEndian.Uint64(sum[:])
}

// order returns the masters in the order to try, fewest failures first.
func (s *joinSession) order() []string {
	return slices.SortedStableFunc(slices.Values(s.candidates), func(a, b string) int {
		return cmp.Compare(s.failures[a], s.failures[b])
	})
}

// recordFailure records a master's failure. An error after ctx is done is not the master's fault and does not replace an earlier one.
func (s *joinSession) recordFailure(ctx context.Context, address string, err error) {
	if ctx.Err() != nil && s.lastErr[address] != nil {
		return
	}
	s.failures[address]++
	s.lastErr[address] = err
}

// backoff returns the delay after a round that failed with err. Delays are jittered, so that nodes that launched or lost a master at
// the same time do not retry in lockstep.
func (s *joinSession) backoff(err error) time.Duration {
	kind, least := kindOf(err)
	if kind != s.kind {
		s.kind, s.consecutive = kind, 0
	}
	n := s.consecutive
	s.consecutive++
	switch kind {
	case kindBusy:
		return least + rand.N(sleep.Backoff(n, minBusyBackoff, maxBusyBackoff))
	case kindRefused:
		d := sleep.Backoff(n, minRefusedBackoff, maxRefusedBackoff)
		return max(least, d/2+rand.N(d/2))
	}
	return max(least, rand.N(sleep.Backoff(n, minBackoff, maxBackoff)))
}
