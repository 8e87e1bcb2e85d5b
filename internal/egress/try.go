package egress

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
)

// Try sends a request without credentials to target, by a transport that takes the route. It returns the address of the proxy, or "".
// Any answer of the target is a success. If the target bypasses Proxy, Try only connects to the proxy, which other hosts need.
func (r Route) Try(ctx context.Context, t http.RoundTripper, target string) (proxy string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, target, nil)
	if err != nil {
		return "", err
	}
	chosen, err := r.chooser()(request)
	if err != nil {
		return "", err
	}
	if chosen == nil {
		return r.connect(ctx)
	}

	answer, err := t.RoundTrip(request)
	if err != nil {
		return chosen.Host, fmt.Errorf("%s through %s: %w", request.URL.Host, chosen.Host, err)
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusProxyAuthRequired { // http:// has no CONNECT
		return chosen.Host, &Refusal{Proxy: chosen.Host, Host: request.URL.Host, Status: answer.StatusCode}
	}
	return chosen.Host, nil
}

// connect opens a connection to Proxy, if there is one.
func (r Route) connect(ctx context.Context) (proxy string, err error) {
	if r.Proxy == "" {
		return "", nil
	}
	u, err := url.Parse(r.Proxy)
	if err != nil {
		return "", errors.New("the proxy's URL is malformed") // err has the password
	}
	if err := dial(ctx, addressOf(u)); err != nil {
		return u.Host, &net.OpError{Op: proxyConnect, Net: "tcp", Err: err}
	}
	return u.Host, nil
}

// proxyConnect is the operation of net/http's errors for a proxy that it cannot reach.
const proxyConnect = "proxyconnect"

// RefusesHost reports whether err comes from a proxy that works, but does not lead to this host.
func RefusesHost(err error) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Status != http.StatusProxyAuthRequired
}

// Remedy says what to do about an error that a proxy or its CA has caused. For other errors it returns "".
func Remedy(err error) string {
	if refusal, ok := errors.AsType[*Refusal](err); ok {
		if RefusesHost(err) {
			return "let the proxy connect to " + refusal.Host + ", or add the host to proxy.noProxy"
		}
		return "correct the user and the password in proxy.url"
	}
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "if a proxy or a firewall inspects TLS, put its CA's certificate into proxy.ca"
	}
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == proxyConnect {
		return "the proxy does not answer: check proxy.url or HTTPS_PROXY, and the route and the security groups to the proxy"
	}
	return ""
}
