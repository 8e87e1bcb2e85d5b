package move

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"rekindle/agent/pki"
)

// dialTimeout is how long one address and port may take to answer. Security groups drop what they do not allow.
const dialTimeout = 3 * time.Second

// api reads from one API server as an administrator.
type api struct {
	client      *http.Client
	url         string
	version     string
	certificate *x509.Certificate
}

// connect returns the first API server that answers. The old ones may listen on another port than ours.
func connect(ctx context.Context, a *pki.Authority, addresses []string, port string) (*api, error) {
	secure, err := clientTLS(a, "system:masters")
	if err != nil {
		return nil, err
	}
	secure.ServerName = "kubernetes.default"
	client := &http.Client{Transport: &http.Transport{
		TLSClientConfig: secure, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext, TLSHandshakeTimeout: dialTimeout,
	}}

	var errs []error
	for _, address := range addresses {
		for _, port := range slices.Compact([]string{port, "6443", "443"}) {
			server := &api{client: client, url: "https://" + net.JoinHostPort(address, port)}
			var answer struct{ GitVersion string }
			if _, err := server.get(ctx, "/version", &answer); err != nil {
				errs = append(errs, err)
				continue
			}
			server.version = answer.GitVersion
			return server, nil
		}
	}
	if errs == nil {
		return nil, errors.New("no API server runs")
	}
	return nil, fmt.Errorf("no API server answers; this machine must reach one, and the store must have the cluster's CA: %w", errs[0])
}

// get decodes an object, and reports whether it exists.
func (a *api) get(ctx context.Context, path string, into any) (found bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, a.url+path, nil)
	if err != nil {
		return false, err
	}
	response, err := a.client.Do(request)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()

	a.certificate = response.TLS.PeerCertificates[0]
	switch response.StatusCode {
	case http.StatusOK:
		return true, json.NewDecoder(response.Body).Decode(into)
	case http.StatusNotFound:
		return false, nil
	}
	return false, fmt.Errorf("GET %s: %s", request.URL, response.Status)
}

// has reports whether an object exists.
func (a *api) has(ctx context.Context, path string) (bool, error) {
	return a.get(ctx, path, new(struct{}))
}
