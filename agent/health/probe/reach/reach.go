package reach

import (
	"context"
	"fmt"
	"sync"
	"time"

	"rekindle/agent/aws"
	"rekindle/agent/health/probe"
	"rekindle/internal/sleep"
)

// askTimeout is how long a service may take to answer. With less, a slow service counts as unreachable. With more, an unreachable service
// delays each check.
const askTimeout = 5 * time.Second

// ask tries all services at once, and retries once if a service does not answer. It returns the errors in the order of the services.
func ask(ctx context.Context, services []Service, clients *aws.Clients) []error {
	errs := make([]error, len(services))
	var asking sync.WaitGroup
	for i, s := range services {
		once := func() error {
			ctx, cancel := context.WithTimeout(ctx, askTimeout)
			defer cancel()
			return s.Ask(ctx, clients)
		}
		asking.Go(func() {
			errs[i] = once()
			if !aws.Answered(errs[i]) {
				errs[i] = once()
			}
		})
	}
	asking.Wait()
	return errs
}

// Answering returns the names of the services that answer.
func Answering(ctx context.Context, services []Service, clients *aws.Clients) (names []string) {
	for i, err := range ask(ctx, services, clients) {
		if aws.Answered(err) {
			names = append(names, services[i].Name)
		}
	}
	return names
}

// Lost returns an error if a service works with the clients was, but is silent or denies the request with the clients next. Lost asks with
// next before and after it asks with was, so the beginning or the end of an outage does not count as a loss.
func Lost(ctx context.Context, services []Service, was, next *aws.Clients) error {
	for i, err := range ask(ctx, services, next) {
		if aws.Answered(err) && !aws.Denied(err) {
			continue
		}

		one := services[i : i+1]
		before := ask(ctx, one, was)[0]
		if isWorse(err, before) && isWorse(ask(ctx, one, next)[0], before) {
			return fmt.Errorf("%s: %w", services[i].Name, err)
		}
	}
	return nil
}

func isWorse(now, before error) bool {
	newlyDenied := aws.Denied(now) && !aws.Denied(before)
	return aws.Answered(before) && (!aws.Answered(now) || newlyDenied)
}

// The pauses of a Watch grow from firstPause. Shorter pauses notice a change sooner, and send more requests during a long soak.
const (
	firstPause   = 5 * time.Second
	failingPause = time.Minute
	passingPause = 10 * time.Minute
)

// Watch probes the services repeatedly while a node proves a publication. The zero value is ready. It is not safe for concurrent use.
type Watch struct {
	clients  *aws.Clients
	rounds   int // in a row with the same outcome
	due      time.Time
	failures []probe.Failure
}

// Check returns the services that did not answer their last probe. A call with other clients resets the watch. The node cannot tell an
// outage from a fault of the publication, so each such service counts as a skipped probe.
func (w *Watch) Check(ctx context.Context, services []Service, clients *aws.Clients) []probe.Failure {
	if clients != w.clients || len(services) == 0 {
		*w = Watch{clients: clients}
	}
	if len(services) == 0 || time.Now().Before(w.due) {
		return w.failures
	}

	var failures []probe.Failure
	longest := passingPause
	for i, err := range ask(ctx, services, clients) {
		if !aws.Answered(err) {
			failures = append(failures, probe.Failure{Component: services[i].Name, Why: err.Error(), Unknown: true, Skipped: true, Minor: true})
			longest = failingPause
		}
	}
	if len(failures) != len(w.failures) {
		w.rounds = 0
	}
	w.failures, w.due = failures, time.Now().Add(sleep.Backoff(w.rounds, firstPause, longest))
	w.rounds++
	return failures
}
