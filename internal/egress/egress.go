// Package egress says how the agent's requests leave the cluster: directly or through a proxy, and which CAs they trust. Clients of the
// cluster's own servers and of the metadata service do not use it, and never take a proxy.
package egress

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"net/url"

	"golang.org/x/net/http/httpproxy"
)

// Route is a way out of the cluster. The zero Route follows the process's HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
type Route struct {
	// Proxy is the proxy's URL, which may have a password. It takes precedence over the process's variables.
	Proxy string `json:"proxy,omitempty"`
	// Fallback is a proxy for the hosts that do not answer directly. It counts if neither Proxy nor the process names one.
	Fallback string `json:"fallback,omitempty"`
	// NoProxy lists the hosts that take neither of the two, as NO_PROXY does.
	NoProxy string `json:"noProxy,omitempty"`
	// CA has certificates in PEM that are trusted besides the machine's.
	CA string `json:"ca,omitempty"`
}

// Apply makes a transport take the route.
func (r Route) Apply(t *http.Transport) {
	t.Proxy, t.OnProxyConnectResponse = r.chooser(), nameRefusal
	if r.CA == "" {
		return
	}

	if t.TLSClientConfig == nil {
		t.TLSClientConfig = new(tls.Config)
	}
	roots := t.TLSClientConfig.RootCAs
	if roots == nil {
		roots, _ = x509.SystemCertPool() // a machine may have none
	}
	if roots == nil {
		roots = x509.NewCertPool()
	}
	roots = roots.Clone()
	roots.AppendCertsFromPEM([]byte(r.CA)) // the configuration's check has parsed them
	t.TLSClientConfig.RootCAs = roots
}

// Transport returns a transport with Go's defaults that takes the route.
func (r Route) Transport() *http.Transport {
	t := new(http.Transport)
	if standard, ok := http.DefaultTransport.(*http.Transport); ok {
		t = standard.Clone()
	}
	r.Apply(t)
	return t
}

// chooser returns the function that picks a request's proxy.
func (r Route) chooser() func(*http.Request) (*url.URL, error) {
	if r.Proxy != "" {
		through := r.through(r.Proxy)
		return func(request *http.Request) (*url.URL, error) { return through(request.URL) }
	}
	if r.Fallback == "" {
		return http.ProxyFromEnvironment
	}

	through, direct := r.through(r.Fallback), new(directHosts)
	return func(request *http.Request) (*url.URL, error) {
		if own := httpproxy.FromEnvironment(); own.HTTPSProxy != "" || own.HTTPProxy != "" {
			return http.ProxyFromEnvironment(request)
		}
		proxy, err := through(request.URL)
		if proxy == nil || direct.answers(request.Context(), addressOf(request.URL)) {
			return nil, err
		}
		return proxy, nil
	}
}

func (r Route) through(proxy string) func(*url.URL) (*url.URL, error) {
	return (&httpproxy.Config{HTTPProxy: proxy, HTTPSProxy: proxy, NoProxy: r.NoProxy}).ProxyFunc()
}

// Refusal is a proxy's answer that it does not connect to a host.
type Refusal struct {
	Proxy, Host string // both with their ports, and without a password
	Status      int
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("the proxy %s answers %d %s for %s", r.Proxy, r.Status, http.StatusText(r.Status), r.Host)
}

// nameRefusal replaces the error of net/http, which is only a word such as "Forbidden".
func nameRefusal(_ context.Context, proxy *url.URL, connect *http.Request, answer *http.Response) error {
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	return &Refusal{Proxy: proxy.Host, Host: connect.Host, Status: answer.StatusCode}
}
