package node

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"sync"
	"time"

	"rekindle/agent/plan"
)

// The files that identify a master's API server in a plan.
const (
	apiServerManifest = "/etc/kubernetes/manifests/kube-apiserver.yaml"
	schedulerConfig   = "/etc/kubernetes/scheduler.conf"
)

// apiProbe caches the last probe of the local API server. Several loops poll it, some twice a second, and a starting API server should
// not spend its time on their TLS handshakes.
type apiProbe struct {
	mu   sync.Mutex
	from string
	at   time.Time
	err  error
}

// probeCacheTime is how long a probe result is cached.
const probeCacheTime = 400 * time.Millisecond

// APIHealthy returns an error if the local API server is not ready. The result may be cached.
func (b *Base) APIHealthy(ctx context.Context, want *plan.Plan) error {
	server, ok := OwnServer(want)
	if !ok {
		return nil
	}
	last := &b.api
	last.mu.Lock()
	defer last.mu.Unlock()
	if last.from == server && time.Since(last.at) < probeCacheTime {
		return last.err
	}
	err := b.probeAPI(ctx, server)
	if ctx.Err() == nil { // do not cache this caller's cancellation
		last.from, last.at, last.err = server, time.Now(), err
	}
	return err
}

func (b *Base) probeAPI(ctx context.Context, server string) error {
	trusted, err := b.Host.Read(AuthorityFiles["kubernetes"])
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusted)
	return Probe(ctx, server+Readyz, &tls.Config{RootCAs: roots})
}

// Readyz is the API server's readiness path. It excludes KMS: an outage affects all API servers alike, and they still serve everything
// except new Secrets and those they have not read before.
const Readyz = "/readyz?exclude=kms-providers"

// healthTimeout bounds one probe.
const healthTimeout = 5 * time.Second

// Probe returns an error unless the health endpoint at url reports success.
func Probe(ctx context.Context, url string, secure *tls.Config) error {
	client := http.Client{Timeout: healthTimeout, Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusBadRequest {
		return fmt.Errorf("%s: %s", url, response.Status)
	}
	return nil
}
