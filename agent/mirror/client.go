package mirror

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"
	"time"

	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/credentials"
	"oras.land/oras-go/v2/registry/remote/retry"
)

// dockerHub is the registry host for docker.io.
const dockerHub = "registry-1.docker.io"

// maxSums limits the size of a checksum file, in bytes. etcd's is 20 kB.
const maxSums = 1 << 20

// retryPolicy applies to individual requests. It also retries on EOF, because proxies may close a connection without responding.
var retryPolicy = &retry.GenericPolicy{Backoff: retry.DefaultBackoff, MinWait: 200 * time.Millisecond, MaxWait: 3 * time.Second, MaxRetry: 5,
	Retryable: func(answer *http.Response, err error) (bool, error) {
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		return retry.DefaultPredicate(answer, err)
	}}

// web reaches file servers and registries, through the operator's proxy and mirrors.
type web struct {
	mirrors map[string]*url.URL
	trust   bool // whether to accept checksums from mirrors
	client  *auth.Client
	direct  *auth.Client // does not use mirrors
}

func (o *Options) web() (*web, error) {
	plain, ok := http.DefaultTransport.(*http.Transport)
	if !ok {
		return nil, errors.New("http.DefaultTransport was replaced")
	}
	plain = plain.Clone() // honours the proxy environment variables
	plain.DialContext = (&net.Dialer{Timeout: 10 * time.Second}).DialContext
	plain.ResponseHeaderTimeout = time.Minute
	if o.CAFile != "" {
		pool, err := certPool(o.CAFile)
		if err != nil {
			return nil, err
		}
		plain.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	saved, err := credentials.NewStoreFromDocker(credentials.StoreOptions{})
	if err != nil {
		return nil, fmt.Errorf("credentials of `docker login`: %w", err)
	}
	client := func(base http.RoundTripper) *auth.Client {
		return &auth.Client{Client: &http.Client{Transport: &retry.Transport{Base: base, Policy: func() retry.Policy { return retryPolicy }}}, Cache: auth.NewCache(), Credential: credentials.Credential(saved)}
	}
	w := &web{mirrors: map[string]*url.URL{}, trust: o.TrustMirrors, direct: client(plain)}
	for host, text := range o.Mirrors {
		if w.mirrors[host], err = url.Parse(strings.TrimRight(text, "/")); err != nil || w.mirrors[host].Host == "" {
			return nil, fmt.Errorf("--mirror %s=%s: write HOST=URL, such as dl.k8s.io=https://mirror.example/dl.k8s.io", host, text)
		}
	}
	if at := w.mirrors["docker.io"]; at != nil {
		w.mirrors[dockerHub] = at
	}
	w.client = client(mirrored{w.mirrors, plain})
	return w, nil
}

// certPool returns the system's CAs plus those in the named file.
func certPool(name string) (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	data, err := os.ReadFile(name)
	if err == nil && !pool.AppendCertsFromPEM(data) {
		err = fmt.Errorf("%s: has no certificate in PEM format", name)
	}
	return pool, err
}

// mirrored sends requests for some hosts to mirrors.
type mirrored struct {
	mirrors map[string]*url.URL
	base    http.RoundTripper
}

// RoundTrip implements http.RoundTripper. The path of the mirror's URL is prepended to the file path or repository name.
func (m mirrored) RoundTrip(r *http.Request) (*http.Response, error) {
	at := m.mirrors[r.URL.Host]
	if at == nil {
		return m.base.RoundTrip(r)
	}
	to := *at
	to.RawQuery = r.URL.RawQuery
	if repository, ok := strings.CutPrefix(r.URL.Path, "/v2/"); ok {
		to.Path = "/v2" + at.Path + "/" + repository
	} else {
		to.Path = at.Path + r.URL.Path
	}
	moved := r.Clone(r.Context())
	moved.URL, moved.Host = &to, ""
	answer, err := m.base.RoundTrip(moved)
	if err == nil && answer.Header.Get("Location") != "" {
		if location, err := to.Parse(answer.Header.Get("Location")); err == nil { // resolve a relative location against the mirror
			answer.Header.Set("Location", location.String())
		}
	}
	return answer, err
}

// checksumClient returns the client for fetching checksums from host. It bypasses the mirror unless the operator trusts mirrors.
func (w *web) checksumClient(host string) *auth.Client {
	if w.mirrors[host] == nil || w.trust {
		return w.client
	}
	return w.direct
}

// checksumError adds advice to the error of a checksum request that bypassed the mirror.
func (w *web) checksumError(host string, err error) error {
	if err == nil || w.mirrors[host] == nil || w.trust {
		return err
	}
	return fmt.Errorf("its checksum has to come from %s, not from the mirror, but the request failed: copy a mirror.lock from a machine that reaches it, "+
		"or take the mirror's own checksums with --trust-mirrors: %w", host, err)
}

// errAbsent represents a 404 response.
var errAbsent = errors.New("is not there")

// status returns the error for a response's status code, or nil on success.
func status(answer *http.Response) error {
	switch {
	case answer.StatusCode < 300:
		return nil
	case answer.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s %w", answer.Request.URL.Redacted(), errAbsent)
	}
	return fmt.Errorf("%s answers %q", answer.Request.URL.Redacted(), answer.Status)
}

// size returns the size of the file at address in bytes, or -1 if the server does not report it.
func (w *web) size(ctx context.Context, address string) (int64, error) {
	for _, method := range []string{http.MethodHead, http.MethodGet} { // some servers sign addresses for GET only
		request, err := http.NewRequestWithContext(ctx, method, address, nil)
		if err != nil {
			return 0, err
		}
		answer, err := w.client.Do(request)
		if err != nil {
			return 0, err
		}
		_ = answer.Body.Close()
		if method == http.MethodGet || answer.StatusCode < 300 || answer.StatusCode == http.StatusNotFound {
			return answer.ContentLength, status(answer)
		}
	}
	return 0, nil
}

// sum fetches the published SHA-256 of p, in hex.
func (w *web) sum(ctx context.Context, p program) (string, error) {
	at, err := url.Parse(p.sums)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.sums, nil)
	if err != nil {
		return "", err
	}
	answer, err := w.checksumClient(at.Host).Do(request)
	if err != nil {
		return "", w.checksumError(at.Host, err)
	}
	defer answer.Body.Close()
	if err := status(answer); err != nil {
		return "", w.checksumError(at.Host, err)
	}
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxSums))
	if err != nil {
		return "", fmt.Errorf("%s: %w", p.sums, err)
	}
	if sum := findSum(string(text), path.Base(p.address)); sum != "" {
		return sum, nil
	}
	return "", fmt.Errorf("%s: has no SHA-256 of %s", p.sums, path.Base(p.address))
}

// sumLine matches a line of sha256sum output, or a bare sum.
var sumLine = regexp.MustCompile(`(?m)^([0-9a-fA-F]{64})(?:[ \t]+\*?(\S+))?[ \t]*\r?$`)

// findSum returns the SHA-256 of the named file from a checksum list, which may be signed. A bare sum matches any name.
func findSum(text, name string) string {
	for _, line := range sumLine.FindAllStringSubmatch(text, -1) {
		if line[2] == "" || path.Base(line[2]) == name {
			return strings.ToLower(line[1])
		}
	}
	return ""
}
