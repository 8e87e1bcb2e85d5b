package aws

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"rekindle/agent/status/reasons"
)

// tracingClient is the HTTP client for the SDK's IMDS client. It applies a timeout to each request, including the body, and records
// failures in the context's attemptTrace.
type tracingClient struct{ transport http.RoundTripper }

// Do implements imds.HTTPClient.
func (c *tracingClient) Do(req *http.Request) (*http.Response, error) {
	var connected atomic.Bool
	ctx, cancel := context.WithTimeout(req.Context(), imdsAttemptTimeout)
	defer cancel()
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	resp, err := c.roundTrip(req.WithContext(traced))
	seen := &imdsError{
		url: req.URL.Scheme + "://" + req.URL.Host, method: req.Method, connected: connected.Load(), err: err,
	}
	if err != nil && ctx.Err() != nil {
		seen.err = ctx.Err() // normalise the transport's various timeout errors
	}
	if err == nil {
		seen.status = resp.StatusCode
	}
	if t, ok := req.Context().Value(attemptTraceKey{}).(*attemptTrace); ok && (err != nil || resp.StatusCode >= 300) {
		t.last.Store(seen)
	}
	return resp, err
}

// roundTrip reads the whole body, so that the deadline covers it.
func (c *tracingClient) roundTrip(req *http.Request) (*http.Response, error) {
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, imdsMaxBody))
	if err != nil {
		return nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, nil
}

// imdsTransport returns a transport that bypasses proxies, because a proxy would return another machine's metadata.
func imdsTransport() *http.Transport {
	dialer := &net.Dialer{Timeout: time.Second, KeepAlive: 15 * time.Second}
	return &http.Transport{
		Proxy:               nil,
		DialContext:         dialer.DialContext,
		MaxIdleConnsPerHost: 4,
		MaxConnsPerHost:     8,
		IdleConnTimeout:     30 * time.Second,
		DisableCompression:  true, // gzipped user-data must stay compressed
	}
}

// imdsError describes a failed IMDS request.
type imdsError struct {
	url       string
	method    string
	status    int  // HTTP status; 0 if there was no response
	connected bool // a connection was established
	err       error
}

func (e *imdsError) Error() string {
	if e.status != 0 {
		return fmt.Sprintf("%s %s: HTTP %d", e.method, e.url, e.status)
	}
	return fmt.Sprintf("%s: %v", e.url, e.err)
}

func (e *imdsError) Unwrap() error { return e.err }

// retryable reports whether another attempt may succeed. 403 means that IMDS is disabled, and 400 indicates a bug in the agent.
func (e *imdsError) retryable() bool {
	return e.status != http.StatusForbidden && e.status != http.StatusBadRequest
}

func (e *imdsError) explain() error {
	switch {
	// The connection succeeded but the token never arrived. IMDS sends it with a TTL of HttpPutResponseHopLimit, and a container
	// bridge uses up one hop.
	case e.method == http.MethodPut && e.status == 0 && e.connected && errors.Is(e.err, context.DeadlineExceeded):
		return unreached("raise HttpPutResponseHopLimit: aws ec2 modify-instance-metadata-options "+
			"--instance-id ID --http-put-response-hop-limit 2, or run the agent in the host's network",
			fmt.Errorf("IMDS accepts connections but its session token never arrives: %w", e))
	case e.status == http.StatusForbidden:
		return unreached("turn the metadata service on: aws ec2 modify-instance-metadata-options "+
			"--instance-id ID --http-endpoint enabled", fmt.Errorf("IMDS is turned off for this instance: %w", e))
	case e.status != 0:
		return unreached("IMDS is failing; if this persists, stop and start the instance", e)
	}
	return unreached("check that the instance has its metadata endpoint enabled, and that no firewall or route blocks "+
		"its link-local address", e)
}

func unreached(hint string, err error) error {
	return reasons.Fail(reasons.IMDSUnreachable, hint, err)
}

// attemptTrace records the transport's last failure during one attempt. The SDK hides it, because its token error has no Unwrap.
type attemptTrace struct{ last atomic.Pointer[imdsError] }

type attemptTraceKey struct{}

// explain converts the SDK's error to ErrNotFound or an *imdsError.
func (t *attemptTrace) explain(url string, err error) error {
	r := t.last.Load()
	switch {
	case r == nil:
		return &imdsError{url: url, err: err}
	case r.method == http.MethodGet && r.status == http.StatusNotFound:
		return ErrNotFound
	}
	return r
}
