package egress

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// askTimeout is how long a host may take to answer. With less, a slow one counts as lost.
const askTimeout = 10 * time.Second

// Lost returns an error if one of the URLs answers by one route, and not by the next.
func Lost(ctx context.Context, urls []string, was, next Route) error {
	for _, target := range urls {
		err := next.ask(ctx, target)
		if err == nil {
			continue
		}
		if before := was.ask(ctx, target); before == nil || isUntrusted(before) && !isUntrusted(err) {
			return fmt.Errorf("%s: %w", target, err)
		}
	}
	return nil
}

// isUntrusted reports whether a server has answered with a certificate that the route does not trust. Its real client may have its CA.
func isUntrusted(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted
}

// ask sends a request without credentials. A proxy refuses plain HTTP with a status of its own.
func (r Route) ask(ctx context.Context, target string) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, target, nil)
	if err != nil {
		return err
	}

	transport := r.Transport()
	defer transport.CloseIdleConnections()
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()

	code := answer.StatusCode
	if code == http.StatusForbidden || code == http.StatusProxyAuthRequired || code >= http.StatusInternalServerError {
		return fmt.Errorf("the answer is %s", answer.Status)
	}
	return nil
}
