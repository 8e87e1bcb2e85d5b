package aws

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// tracingClient is the HTTP client for the SDK's IMDS client. It applies a timeout to each request, including the body, and records
// failures in the context's attemptTrace.
type tracingClient struct{ transport http.RoundTripper }

// Do implements imds.HTTPClient.
func (p *tracingClient) Do(req *http.Request) (*http.Response, error) {
	var connected atomic.Bool
	ctx, cancel := context.WithTimeout(req.Context(), imdsAttempt)
	defer cancel()
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})
	resp, err := p.roundTrip(req.WithContext(traced))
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
func (p *tracingClient) roundTrip(req *http.Request) (*http.Response, error) {
	resp, err := p.transport.RoundTrip(req)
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
