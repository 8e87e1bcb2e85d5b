package join

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"rekindle/agent/pki"
)

// attempt is a join request, as far as it has been parsed.
type attempt struct {
	from netip.Addr // the peer address; proxy headers are not trusted
	body Body
}

// verifyAndSign validates a join request and issues its certificates. The cheapest checks run first, and AWS is called only after
// everything that can be checked locally has passed.
func (s *Server) verifyAndSign(ctx context.Context, a *attempt, w http.ResponseWriter, r *http.Request) ([]*x509.Certificate, error) {
	leave, err := s.requests.enter()
	if err != nil {
		return nil, err
	}
	defer leave()

	data, err := readBody(w, r)
	if err != nil {
		return nil, err
	}
	if a.body, err = decode(data); err != nil {
		return nil, err
	}
	if a.body.Cluster != s.o.Cluster {
		return nil, refuse(ForeignCluster, "cluster %q", a.body.Cluster)
	}
	if err := s.nonces.use(a.body.Nonce); err != nil {
		return nil, err
	}
	if err := validateRequests(a.body.Requests); err != nil {
		return nil, err
	}
	csrs, err := parseCSRs(a.body.Requests)
	if err != nil {
		return nil, err
	}
	proof, err := s.parseProof(r.Header.Values(ProofHeader))
	if err != nil {
		return nil, err
	}

	done, err := s.requests.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	sum := sha256.Sum256(data)
	arn, err := s.identify(ctx, proof, map[string]string{
		BodyHeader: hex.EncodeToString(sum[:]), ClusterHeader: s.o.Cluster, NonceHeader: a.body.Nonce})
	if err != nil {
		return nil, err
	}
	if err := s.admit(arn, a.body.Instance); err != nil {
		return nil, err
	}
	instance, err := s.verifyInstance(ctx, a)
	if err != nil {
		return nil, err
	}
	specs, err := specs(a.body, csrs, instance, s.o.Life)
	if err != nil {
		return nil, err
	}
	return s.sign(ctx, specs, csrs)
}

func (s *Server) sign(ctx context.Context, specs []pki.Spec, csrs []*pki.CSR) ([]*x509.Certificate, error) {
	authority, err := s.o.Authority(ctx)
	if err != nil {
		return nil, err
	}
	certificates := make([]*x509.Certificate, len(specs))
	for n, spec := range specs {
		if certificates[n], err = pki.Issue(authority, spec, csrs[n].Public, time.Now()); err != nil {
			return nil, err
		}
	}
	return certificates, nil
}

func (s *Server) serveNonce(w http.ResponseWriter, r *http.Request) {
	began, from := time.Now(), addressOf(r.RemoteAddr)
	if err := s.requests.rateLimit(from, began); err != nil {
		s.refuse(w, &attempt{from: from}, began, err)
		return
	}
	writeJSON(w, http.StatusOK, Challenge{Version: Protocol, Nonce: s.nonces.issue(), Time: time.Now().UTC()})
}

func (s *Server) serveJoin(w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(r.Context(), s.o.Limits.Deadline)
	defer cancel()
	a := &attempt{from: addressOf(r.RemoteAddr)}
	w.Header().Set("Connection", "close") // a node joins once every few weeks; free the slot for others
	err := s.requests.rateLimit(a.from, began)
	var certificates []*x509.Certificate
	if err == nil {
		certificates, err = s.verifyAndSign(ctx, a, w, r)
	}
	if err != nil {
		if reason, why := reasonOf(err); (reason == Busy || reason == Unavailable) && errors.Is(r.Context().Err(), context.Canceled) {
			// The node disconnected. Counting this as a refusal would hide the previous refusal's reason in the status.
			s.log.Debug("the node abandoned its join request", "instance", a.body.Instance, "address", a.from, "err", why)
			return
		}
		s.refuse(w, a, began, err)
		return
	}
	answer := Certificates{Version: Protocol}
	var serials []string
	for _, c := range certificates {
		answer.Certificates = append(answer.Certificates, c.Raw)
		serials = append(serials, c.SerialNumber.Text(16))
	}
	took := time.Since(began)
	s.o.Observe(Granted, a.body.Instance, took)
	s.log.Info("join granted", "instance", a.body.Instance, "node", a.body.Node, "address", a.from, "cluster", s.o.Cluster,
		"serials", serials, "notAfter", certificates[0].NotAfter, "took", took.Round(time.Millisecond))
	writeJSON(w, http.StatusOK, answer)
}

// refuse sends, logs and counts a refusal. It never logs the proof or the message from STS.
func (s *Server) refuse(w http.ResponseWriter, a *attempt, began time.Time, err error) {
	reason, why := reasonOf(err)
	s.o.Observe(reason, a.body.Instance, time.Since(began))
	s.logRefusal(reason, why, a)
	if reason == Busy || reason == Unavailable {
		w.Header().Set("Retry-After", strconv.Itoa(s.requests.retryAfter()))
	}
	writeJSON(w, answers[reason].status, Refusal{Reason: reason, Message: answers[reason].message})
}

// logRefusal logs a refusal. Busy refusals would flood the log under load, so they are limited to one line per second.
func (s *Server) logRefusal(reason Reason, why error, a *attempt) {
	attrs := []any{"reason", string(reason), "instance", a.body.Instance, "address", a.from, "cluster", s.o.Cluster, "err", why}
	if reason == Busy {
		now, last := time.Now().Unix(), s.busyLoggedAt.Load()
		if now == last || !s.busyLoggedAt.CompareAndSwap(last, now) {
			s.busy.Add(1)
			return
		}
		attrs = append(attrs, "more", s.busy.Swap(0))
	}
	s.log.Warn("join refused", attrs...)
}

// writeJSON sends a JSON response. It ignores errors, which mean that the client is gone.
func writeJSON(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(v)
}
