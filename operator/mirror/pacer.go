package mirror

import (
	"net/http"
	"strconv"
	"sync"
	"time"

	"rekindle/internal/sleep"
)

const (
	// pace is the pause before a refused request is repeated. Without a login, ECR Public allows one pull a second ("Amazon ECR Public
	// service quotas").
	pace = time.Second
	// maxThrottled is how long one request may be refused. A longer limit, such as Docker Hub's six hours, is not waited for.
	maxThrottled = time.Minute
)

// pacer keeps to the rate of a server that answers 429. Refused requests queue up by host, and only the first in the queue is repeated.
type pacer struct {
	base   http.RoundTripper
	queues sync.Map // *queue, by host
}

type queue struct {
	turn      chan struct{}
	exhausted bool // a request has waited in vain, so no other waits
}

// RoundTrip implements http.RoundTripper.
func (p *pacer) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := p.base.RoundTrip(r)
	if !isThrottled(response) || r.Body != nil {
		return response, err
	}

	found, _ := p.queues.LoadOrStore(r.URL.Host, &queue{turn: make(chan struct{}, 1)})
	q, _ := found.(*queue)
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-r.Context().Done():
		return response, nil
	}

	for deadline := time.Now().Add(maxThrottled); isThrottled(response) && !q.exhausted; {
		seconds, _ := strconv.ParseInt(response.Header.Get("Retry-After"), 10, 32)
		pause := max(pace, time.Duration(seconds)*time.Second)
		if q.exhausted = time.Until(deadline) < pause; q.exhausted || sleep.For(r.Context(), pause) != nil {
			break
		}
		_ = response.Body.Close()
		response, err = p.base.RoundTrip(r)
	}
	return response, err
}

func isThrottled(response *http.Response) bool {
	return response != nil && response.StatusCode == http.StatusTooManyRequests
}
