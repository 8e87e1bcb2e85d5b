package podidentity

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// connections is how many a node opens to one master. A master allows four for each address, and the node's own renewals need one.
	connections = 2
	// connectionAge is how long a connection gets new requests. A master closes it after a minute, also in the middle of a request.
	connectionAge = 15 * time.Second
)

// queue sends tokens to one master. Those that arrive while all connections are busy go together in the next request.
type queue struct {
	master string
	client func() (*http.Client, error)

	mu      sync.Mutex
	waiting []*call
	senders int
}

// call is one token that waits for its answer.
type call struct {
	request  json.RawMessage // a Request
	deadline time.Time
	done     chan result // has room for the one result
}

type result struct {
	credentials *Credentials
	err         error
}

// ask returns the master's answer for a token. ctx must have a deadline. The error is a *Refusal if the master has answered.
func (q *queue) ask(ctx context.Context, token string) (*Credentials, error) {
	request, err := json.Marshal(Request{Token: token})
	if err != nil {
		return nil, err
	}
	c := &call{request: request, done: make(chan result, 1)}
	c.deadline, _ = ctx.Deadline()

	q.mu.Lock()
	q.waiting = append(q.waiting, c)
	if q.senders < connections {
		q.senders++
		go q.drain(context.WithoutCancel(ctx))
	}
	q.mu.Unlock()

	select {
	case r := <-c.done:
		return r.credentials, r.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%s: %w", q.master, ctx.Err())
	}
}

// drain sends requests over one connection until nothing waits.
func (q *queue) drain(ctx context.Context) {
	var client *http.Client
	var opened time.Time
	hangUp := func() {
		if client != nil {
			client.CloseIdleConnections()
		}
	}
	defer hangUp()

	for calls := q.take(); len(calls) > 0; calls = q.take() {
		var err error
		if client == nil || time.Since(opened) > connectionAge {
			hangUp()
			client, err = q.client()
			opened = time.Now()
		}

		var results []result
		if err == nil {
			results, err = q.send(ctx, client, calls)
		}
		q.finish(calls, results, err)
	}
}

// take removes the calls of the next request from the queue. If there are none, the sender counts as ended.
func (q *queue) take() []*call {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = slices.DeleteFunc(q.waiting, func(c *call) bool { return time.Now().After(c.deadline) })
	if len(q.waiting) == 0 {
		q.senders--
		return nil
	}

	count, size := 1, len(q.waiting[0].request)
	for count < min(len(q.waiting), maxBatch) {
		size += len(q.waiting[count].request)
		if size > maxBatchBody/2 {
			break
		}
		count++
	}
	calls := slices.Clone(q.waiting[:count])
	q.waiting = slices.Delete(q.waiting, 0, count)
	return calls
}

// finish hands out the results of a request, or its error.
func (q *queue) finish(calls []*call, results []result, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err == nil {
		for i, c := range calls {
			c.done <- results[i]
		}
		return
	}

	// The master has not answered. The calls that wait turn to the next one now, and not after a timeout of their own.
	if errors.Is(err, context.DeadlineExceeded) {
		calls, q.waiting = append(calls, q.waiting...), nil
	}
	for _, c := range calls {
		c.done <- result{err: err}
	}
}

// send makes one request, and returns a result for each call.
func (q *queue) send(ctx context.Context, client *http.Client, calls []*call) ([]result, error) {
	if len(calls) == 1 {
		credentials := &Credentials{}
		err := q.post(ctx, client, Path, calls[0].request, credentials)
		return []result{{credentials: credentials}}, err
	}

	var requests []json.RawMessage
	for _, c := range calls {
		requests = append(requests, c.request)
	}
	var answers []Answer
	if err := q.post(ctx, client, BatchPath, requests, &answers); err != nil {
		return nil, err
	}
	if len(answers) != len(calls) {
		return nil, fmt.Errorf("%s returned %d answers for %d tokens", q.master, len(answers), len(calls))
	}

	results := make([]result, len(answers))
	for i, a := range answers {
		results[i].credentials, results[i].err = a.result()
	}
	return results, nil
}

func (q *queue) post(ctx context.Context, client *http.Client, path string, input, output any) error {
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	body, err := json.Marshal(input)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+q.master+path, bytes.NewReader(body))
	if err != nil {
		return err
	}

	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxBatchBody))
	if err != nil {
		return err
	}

	if response.StatusCode == http.StatusOK {
		return json.Unmarshal(data, output)
	}
	refusal := &Refusal{status: response.StatusCode}
	if err := json.Unmarshal(data, refusal); err != nil || refusal.Code == "" {
		// 404: a master whose configuration is older.
		return errors.New(q.master + " returned " + response.Status)
	}
	return refusal
}
