package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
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

type patienceKey struct{}

// Impatient returns a context that ends when its requests to S3 have kept failing: all of them, or those for one object. It is for a
// command that a person waits for. A node retries for as long as it takes.
func Impatient(ctx context.Context) context.Context {
	ctx, giveUp := context.WithCancelCause(ctx)
	return context.WithValue(ctx, patienceKey{}, &streaks{giveUp: giveUp})
}

// streaks are the current runs of failures: by request, and under "" for all requests.
type streaks struct {
	giveUp context.CancelCauseFunc // nil on a node

	mu  sync.Mutex
	all map[string]streak
}

type streak struct {
	since time.Time
	count int
}

// fewestFailures keeps two failures of a long upload from counting as a streak that lasts.
const fewestFailures = 3

func (s streak) lasts() bool { return s.count >= fewestFailures && time.Since(s.since) >= patience }

func (s *streaks) end(request string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.all, "")
	delete(s.all, request)
}

func (s *streaks) extend(request string, sent time.Time) (own, all streak) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all == nil || len(s.all) > maxFailing {
		s.all = map[string]streak{}
	}
	for _, key := range []string{"", request} {
		s.all[key] = streak{since: cmp.Or(s.all[key].since, sent), count: s.all[key].count + 1}
	}
	return s.all[request], s.all[""]
}

// storeContact says once why S3 does not answer, and ends Impatient contexts. The retries above it take minutes.
type storeContact struct {
	next   aws.HTTPClient
	logger *slog.Logger

	answered, told atomic.Bool
	failing        streaks // of the requests whose context is not Impatient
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
		c.answered.Store(true)
		c.streaksOf(request).end(requestKey(request))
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

func (c *storeContact) streaksOf(request *http.Request) *streaks {
	if own, impatient := request.Context().Value(patienceKey{}).(*streaks); impatient {
		return own
	}
	return &c.failing
}

func (c *storeContact) failed(request *http.Request, sent time.Time, why string) {
	failing := c.streaksOf(request)
	own, all := failing.extend(requestKey(request), sent)
	if !c.answered.Load() || own.count > 1 { // a single failure is usual for S3
		c.tell(request, why)
	}

	if failing.giveUp != nil && (all.lasts() || own.lasts() || time.Since(sent) >= patience) {
		failing.giveUp(fmt.Errorf("%w: %s %s%s: %s; check the store's name, the endpoint, the route and the proxy, and run the command again",
			ErrGivenUp, request.Method, request.URL.Host, request.URL.Path, why))
	}
}

func (c *storeContact) tell(request *http.Request, why string) {
	if !c.told.Swap(true) {
		c.logger.Warn("the store is unreachable, retrying; check the endpoint, the route, the proxy and its CA",
			"host", request.URL.Host, "error", why)
	}
}
