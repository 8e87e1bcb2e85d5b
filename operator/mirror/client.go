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
	"sync"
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
	Retryable: func(response *http.Response, err error) (bool, error) {
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		return retry.DefaultPredicate(response, err)
	}}

// upstream reaches file servers and registries, through the operator's proxy and mirrors.
type upstream struct {
	mirrors map[string]*url.URL
	trust   bool // whether to accept checksums from mirrors
	client  *auth.Client
	direct  *auth.Client // does not use mirrors

	indexTurn sync.Mutex
	indexes   map[string]func() (map[string][]indexEntry, error)
}

func (o *Options) upstream() (*upstream, error) {
	transport, ok := http.DefaultTransport.(*http.Transport)
	if !ok {
		return nil, errors.New("http.DefaultTransport was replaced")
	}
	transport = transport.Clone() // honours the proxy environment variables
	transport.DialContext = (&net.Dialer{Timeout: 10 * time.Second}).DialContext
	transport.ResponseHeaderTimeout = time.Minute
	if o.CAFile != "" {
		pool, err := certPool(o.CAFile)
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	logins, err := dockerLogins()
	if err != nil {
		return nil, fmt.Errorf("credentials of `docker login`: %w", err)
	}
	client := func(base http.RoundTripper) *auth.Client {
		return &auth.Client{Client: &http.Client{Transport: &retry.Transport{Base: base, Policy: func() retry.Policy { return retryPolicy }}}, Cache: auth.NewCache(), Credential: credentials.Credential(logins)}
	}
	paced := &pacer{base: transport}
	u := &upstream{mirrors: map[string]*url.URL{}, trust: o.TrustMirrors, direct: client(paced)}
	u.indexes = map[string]func() (map[string][]indexEntry, error){}
	for host, text := range o.Mirrors {
		if u.mirrors[host], err = url.Parse(strings.TrimRight(text, "/")); err != nil || u.mirrors[host].Host == "" {
			return nil, fmt.Errorf("--mirror %s=%s: write HOST=URL, such as dl.k8s.io=https://mirror.example/dl.k8s.io", host, text)
		}
	}
	if at := u.mirrors["docker.io"]; at != nil {
		u.mirrors[dockerHub] = at
	}
	u.client = client(mirrorTransport{u.mirrors, paced})
	return u, nil
}

// dockerLogins returns what `docker login` has saved. A job without a home directory, such as a systemd unit, has nothing.
func dockerLogins() (credentials.Store, error) {
	if home, _ := os.UserHomeDir(); home == "" && os.Getenv("DOCKER_CONFIG") == "" {
		return credentials.NewMemoryStore(), nil
	}
	return credentials.NewStoreFromDocker(credentials.StoreOptions{})
}

// certPool returns the system's CAs plus those in the named file.
func certPool(name string) (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	data, err := os.ReadFile(name)
	if err == nil && !pool.AppendCertsFromPEM(data) {
		err = fmt.Errorf("%s has no certificate in PEM format", name)
	}
	return pool, err
}

// mirrorTransport sends requests for some hosts to mirrors.
type mirrorTransport struct {
	mirrors map[string]*url.URL
	base    http.RoundTripper
}

// RoundTrip implements http.RoundTripper. The path of the mirror's URL is prepended to the file's path.
func (m mirrorTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	at := m.mirrors[r.URL.Host]
	if at == nil {
		return m.base.RoundTrip(r)
	}
	to := *at
	to.RawQuery = r.URL.RawQuery
	to.Path = at.Path + r.URL.Path
	redirected := r.Clone(r.Context())
	redirected.URL, redirected.Host = &to, ""
	response, err := m.base.RoundTrip(redirected)
	if err == nil && response.Header.Get("Location") != "" {
		if location, err := to.Parse(response.Header.Get("Location")); err == nil { // resolve a relative location against the mirror
			response.Header.Set("Location", location.String())
		}
	}
	return response, err
}

// checksumClient returns the client for fetching checksums from host. It bypasses the mirror unless the operator trusts mirrors.
func (u *upstream) checksumClient(host string) *auth.Client {
	if u.mirrors[host] == nil || u.trust {
		return u.client
	}
	return u.direct
}

// checksumError adds advice to the error of a checksum request that bypassed the mirror.
func (u *upstream) checksumError(host string, err error) error {
	if err == nil || u.mirrors[host] == nil || u.trust {
		return err
	}
	return fmt.Errorf("its checksum has to come from %s, not from the mirror, but the request failed: copy a mirror.lock from a machine that reaches it, "+
		"or take the mirror's own checksums with --trust-mirrors: %w", host, err)
}

// errAbsent represents a 404 response.
var errAbsent = errors.New("was not found")

// statusError returns the error for a response's status code, or nil on success.
func statusError(response *http.Response) error {
	switch {
	case response.StatusCode < 300:
		return nil
	case response.StatusCode == http.StatusNotFound:
		return fmt.Errorf("%s %w", response.Request.URL.Redacted(), errAbsent)
	}
	return fmt.Errorf("%s returned %q", response.Request.URL.Redacted(), response.Status)
}

// size returns the size of the file at address in bytes, or -1 if the server does not report it.
func (u *upstream) size(ctx context.Context, address string) (int64, error) {
	for _, method := range []string{http.MethodHead, http.MethodGet} { // some servers sign addresses for GET only
		request, err := http.NewRequestWithContext(ctx, method, address, nil)
		if err != nil {
			return 0, err
		}
		response, err := u.client.Do(request)
		if err != nil {
			return 0, err
		}
		_ = response.Body.Close()
		if method == http.MethodGet || response.StatusCode < 300 || response.StatusCode == http.StatusNotFound {
			return response.ContentLength, statusError(response)
		}
	}
	return 0, nil
}

// sum fetches the published SHA-256 of p, in hex.
func (u *upstream) sum(ctx context.Context, p program) (string, error) {
	at, err := url.Parse(p.sums)
	if err != nil {
		return "", err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.sums, nil)
	if err != nil {
		return "", err
	}
	response, err := u.checksumClient(at.Host).Do(request)
	if err != nil {
		return "", u.checksumError(at.Host, err)
	}
	defer response.Body.Close()
	if err := statusError(response); err != nil {
		return "", u.checksumError(at.Host, err)
	}
	text, err := io.ReadAll(io.LimitReader(response.Body, maxSums))
	if err != nil {
		return "", fmt.Errorf("%s: %w", p.sums, err)
	}
	if sum := findSum(string(text), path.Base(p.address)); sum != "" {
		return sum, nil
	}
	return "", fmt.Errorf("%s has no SHA-256 of %s", p.sums, path.Base(p.address))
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
