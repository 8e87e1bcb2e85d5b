package egress

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// askTimeout is how long a host may take to answer. With less, a slow one counts as lost.
const askTimeout = 10 * time.Second

// Lost returns an error if one of the URLs answers by one route, and not by the next.
func Lost(ctx context.Context, urls []string, was, next Route) error {
	for _, target := range urls {
		if err := next.ask(ctx, target); err != nil && was.ask(ctx, target) == nil {
			return fmt.Errorf("%s: %w", target, err)
		}
	}
	return nil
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
