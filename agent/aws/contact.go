package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

const (
	// silentFor is how long S3 may take to answer a read before the operator is told.
	silentFor = 4 * time.Second
	// patience is how long S3 may fail before an Impatient context ends. The next failure ends it, which may come maxBackoff later.
	patience = 14 * time.Second
	// maxFailing bounds the requests whose failures are remembered.
	maxFailing = 1000
)

// ErrGivenUp is the cause with which an Impatient context ends.
var ErrGivenUp = errors.New("gave up on the store")

type giveUpKey struct{}

// Impatient returns a context that ends when its requests to S3 have kept failing: all of them, or those for one object. It is for a
// command that a person waits for. A node retries for as long as it takes.
func Impatient(ctx context.Context) context.Context {
	ctx, giveUp := context.WithCancelCause(ctx)
	return context.WithValue(ctx, giveUpKey{}, giveUp)
}

// storeContact says once why S3 does not answer, and ends Impatient contexts. The retries above it take minutes.
type storeContact struct {
	next   aws.HTTPClient
	logger *slog.Logger

	mu       sync.Mutex
	answered bool
	told     bool
	failing  map[string]streak // by request, and under "" for all requests
}

// streak is a run of failures.
type streak struct {
	since time.Time
	count int
}

// Do implements aws.HTTPClient.
func (c *storeContact) Do(request *http.Request) (*http.Response, error) {
	sent, isRead := time.Now(), request.Method == http.MethodGet || request.Method == http.MethodHead
	if isRead {
		defer time.AfterFunc(silentFor, func() { c.tell(request, "no answer within "+silentFor.String()) }).Stop()
	}

	response, err := c.next.Do(request)
	waited := time.Since(sent)
	if !isRead { // an upload may take its time
		sent, waited = time.Now(), 0
	}
	switch {
	case err == nil && (response.StatusCode < http.StatusInternalServerError || response.StatusCode == http.StatusNotImplemented):
		c.succeeded(request)
	case err == nil:
		c.failed(request, sent, response.Status)
	case request.Context().Err() == nil:
		c.failed(request, sent, cmp.Or(errors.Unwrap(err), err).Error()) // without the URL
	case waited > silentFor:
		c.failed(request, sent, "no answer")
	}
	return response, err
}

func requestKey(request *http.Request) string { return request.Method + " " + request.URL.RequestURI() }

func (c *storeContact) succeeded(request *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answered = true
	delete(c.failing, "")
	delete(c.failing, requestKey(request))
}

func (c *storeContact) failed(request *http.Request, sent time.Time, why string) {
	c.mu.Lock()
	if c.failing == nil || len(c.failing) > maxFailing {
		c.failing = map[string]streak{}
	}
	for _, key := range []string{"", requestKey(request)} {
		c.failing[key] = streak{since: cmp.Or(c.failing[key].since, sent), count: c.failing[key].count + 1}
	}
	all, own, answered := c.failing[""], c.failing[requestKey(request)], c.answered
	c.mu.Unlock()

	if !answered || own.count > 1 { // a single failure is usual for S3
		c.tell(request, why)
	}

	const fewest = 3 // so that two failures of a long upload do not count
	lasts := func(s streak) bool { return s.count >= fewest && time.Since(s.since) >= patience }
	giveUp, impatient := request.Context().Value(giveUpKey{}).(context.CancelCauseFunc)
	if impatient && (lasts(all) || lasts(own) || time.Since(sent) >= patience) {
		giveUp(fmt.Errorf("%w: %s %s%s: %s; check the store's name, the endpoint, the route and the proxy, and run the command again",
			ErrGivenUp, request.Method, request.URL.Host, request.URL.Path, why))
	}
}

func (c *storeContact) tell(request *http.Request, why string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.told {
		c.told = true
		c.logger.Warn("the store is unreachable, retrying; check the endpoint, the route, the proxy and its CA",
			"host", request.URL.Host, "error", why)
	}
}
