package join

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
)

const (
	nonceTimeout = 10 * time.Second // for the nonce, which the master issues locally
	joinTimeout  = 30 * time.Second // for the join, which requires calls to STS and EC2
	maxResponse  = 1 << 20          // bytes
)

// validNonce reports whether a nonce is safe to sign as a header value.
func validNonce(nonce string) bool {
	return nonce != "" && len(nonce) <= maxNonce && !strings.ContainsFunc(nonce, func(r rune) bool { return r < '!' || r > '~' })
}

// tryMaster runs the protocol with one master and closes the connection. The last candidate gets the longest handshake timeout.
func (s *joinSession) tryMaster(ctx context.Context, conn net.Conn, address string, last bool) ([][]byte, error) {
	defer conn.Close()
	s.current = address
	secure, err := s.handshake(ctx, conn, last)
	if err != nil {
		return nil, err
	}
	// Send both requests over this connection, bypassing net/http's pool. Behind a load balancer, a second connection may reach a
	// different master, which would reject the nonce.
	master := &masterConn{conn: secure, reader: bufio.NewReader(secure), host: ServerName(s.Cluster)}
	challenge, err := master.challenge(ctx)
	if err != nil {
		return nil, err
	}
	body, err := s.body(challenge.Nonce)
	if err != nil {
		return nil, &localError{"request", err}
	}
	sum := sha256.Sum256(body)
	url, err := s.Prove(ctx, map[string]string{
		BodyHeader: hex.EncodeToString(sum[:]), ClusterHeader: s.Cluster, NonceHeader: challenge.Nonce,
	}, challenge.Time)
	if err == nil && len(url) > MaxProof {
		err = fmt.Errorf("%d bytes: at most %d", len(url), MaxProof)
	}
	if err != nil {
		return nil, &localError{"proof", err}
	}
	var answer Certificates
	if err := master.call(ctx, joinTimeout, http.MethodPost, JoinPath, body, url, &answer); err != nil {
		return nil, fmt.Errorf("join: %w", err)
	}
	if err := s.verify(answer.Certificates, time.Now()); err != nil {
		return nil, fmt.Errorf("invalid response: %w", err)
	}
	return answer.Certificates, nil
}

func (s *joinSession) body(nonce string) ([]byte, error) {
	body := Body{Version: Protocol, Cluster: s.Cluster, Instance: s.Instance, Node: s.Node, Nonce: nonce}
	for _, r := range s.requests {
		body.Requests = append(body.Requests, Request{Name: r.Name, CSR: r.CSR})
	}
	data, err := json.Marshal(body)
	if err == nil && len(data) > MaxBody {
		err = fmt.Errorf("%d bytes: at most %d", len(data), MaxBody)
	}
	return data, err
}

// masterConn is a connection to a master.
type masterConn struct {
	conn   net.Conn
	reader *bufio.Reader
	host   string
}

func (m *masterConn) challenge(ctx context.Context) (Challenge, error) {
	var c Challenge
	if err := m.call(ctx, nonceTimeout, http.MethodGet, NoncePath, nil, "", &c); err != nil {
		return c, fmt.Errorf("nonce: %w", err)
	}
	switch {
	case c.Version != Protocol:
		return c, fmt.Errorf("nonce: it speaks version %d of the protocol, but this agent speaks %d", c.Version, Protocol)
	case !validNonce(c.Nonce):
		return c, fmt.Errorf("nonce: %.40q cannot be signed", c.Nonce)
	case c.Time.IsZero():
		return c, errors.New("nonce: the response lacks the master's time")
	}
	return c, nil
}

// call sends one request and decodes the response. It returns a *refusedError if the master refuses.
func (m *masterConn) call(ctx context.Context, limit time.Duration, method, path string, body []byte, proof string, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, "https://"+m.host+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if proof != "" {
		request.Header.Set(ProofHeader, proof)
		request.Header.Set("Content-Type", "application/json")
	}
	stop := context.AfterFunc(ctx, func() { _ = m.conn.SetDeadline(time.Unix(1, 0)) }) // interrupts the blocking I/O below
	defer stop()
	if err := request.Write(m.conn); err != nil {
		return stripAddresses(err)
	}
	response, err := http.ReadResponse(m.reader, request)
	if err != nil {
		return stripAddresses(err)
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	if err != nil {
		return stripAddresses(err)
	}
	if response.StatusCode != http.StatusOK {
		return parseRefusal(response, data)
	}
	if err := json.Unmarshal(data, answer); err != nil {
		return fmt.Errorf("the response is not JSON in the expected format: %w", err)
	}
	return nil
}
