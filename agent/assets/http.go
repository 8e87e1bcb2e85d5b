package assets

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"rekindle/agent/store"
)

// HTTP is a mirror: a store served by any web server. It cannot list objects.
type HTTP struct {
	client *http.Client
	base   string
}

// NewHTTP returns the mirror at base, an http or https URL. A client without a transport gets one that keeps enough idle connections for
// all workers; http.DefaultTransport keeps only two per host.
func NewHTTP(client *http.Client, base string) *HTTP {
	if standard, ok := http.DefaultTransport.(*http.Transport); ok && client.Transport == nil {
		transport := standard.Clone()
		transport.MaxIdleConnsPerHost = 64
		own := *client
		own.Transport = transport
		client = &own
	}
	return &HTTP{client, strings.TrimRight(base, "/")}
}

func (h *HTTP) String() string { return h.base }

// Read implements Source.
func (h *HTTP) Read(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	header := http.Header{}
	if r.Length > 0 {
		header.Set("Range", r.Header())
	}
	if r.Version != "" {
		header.Set("If-Match", string(r.Version))
	}
	response, err := h.do(ctx, http.MethodGet, key, header)
	if err != nil {
		return nil, err
	}
	switch {
	case r.Length == 0 && response.StatusCode == http.StatusOK:
		return response.Body, nil
	case r.Length > 0 && response.StatusCode == http.StatusPartialContent:
		if _, err := r.CheckContentRange(response.Header.Get("Content-Range")); err != nil {
			return nil, errors.Join(err, response.Body.Close())
		}
		return response.Body, nil
	case r.Length > 0 && response.StatusCode == http.StatusOK:
		return extractRange(response.Body, r)
	}
	return nil, errors.Join(fmt.Errorf("%s: unexpected response %q", key, response.Status), response.Body.Close())
}

// Stat implements Source.
func (h *HTTP) Stat(ctx context.Context, key string) (store.Blob, error) {
	response, err := h.do(ctx, http.MethodHead, key, http.Header{})
	if err != nil {
		return store.Blob{}, err
	}
	defer response.Body.Close()
	if response.ContentLength < 0 {
		return store.Blob{}, fmt.Errorf("%s: no Content-Length; the mirror must serve plain files", key)
	}
	etag := response.Header.Get("ETag")
	if strings.HasPrefix(etag, "W/") {
		etag = "" // a weak ETag does not guarantee identical bytes and fails every If-Match
	}
	return store.Blob{Key: key, Size: response.ContentLength, Version: store.Version(etag)}, nil
}

// All implements Source.
func (h *HTTP) All(context.Context, string) iter.Seq2[store.Blob, error] {
	return func(yield func(store.Blob, error) bool) { yield(store.Blob{}, ErrNoListing) }
}

func (h *HTTP) do(ctx context.Context, method, key string, header http.Header) (*http.Response, error) {
	address := h.base + "/" + (&url.URL{Path: key}).EscapedPath()
	request, err := http.NewRequestWithContext(ctx, method, address, nil)
	if err != nil {
		return nil, err
	}
	request.Header = header
	request.Header.Set("Accept-Encoding", "identity") // ranges and digests refer to the bytes as published
	response, err := h.client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode >= 300 {
		err := fmt.Errorf("%s: HTTP status %q", key, response.Status)
		if sentinel := statusSentinel(response.StatusCode); sentinel != nil {
			err = fmt.Errorf("%w: %w", sentinel, err)
		}
		return nil, errors.Join(err, response.Body.Close())
	}
	return response, nil
}

// extractRange returns range r of a full response body, for servers without range support (python3 -m http.server).
func extractRange(body io.ReadCloser, r store.Range) (io.ReadCloser, error) {
	if _, err := io.CopyN(io.Discard, body, r.Offset); err != nil {
		return nil, errors.Join(err, body.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(body, r.Length), body}, nil
}

// IsLoopback reports whether host, a name or address without a port, is this machine.
func IsLoopback(host string) bool {
	addr, err := netip.ParseAddr(host)
	return host == "localhost" || (err == nil && addr.IsLoopback())
}

// statusSentinel maps an HTTP status to a store error. It returns nil if the failure may be temporary.
func statusSentinel(code int) error {
	switch code {
	case http.StatusNotFound, http.StatusGone:
		return store.ErrAbsent
	case http.StatusForbidden, http.StatusUnauthorized:
		return store.ErrDenied
	case http.StatusPreconditionFailed, http.StatusConflict:
		return store.ErrConflict
	}
	return nil
}
