package storetest

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
)

// Fault intercepts a request to a Bucket and may respond in its place. Returning nil, nil lets the request through.
type Fault func(r *http.Request, serve func() *http.Response) (*http.Response, error)

var errReset = errors.New("connection reset by peer")

// Lost serves the request, then drops the connection.
func Lost(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
	serve()
	return nil, errReset
}

// Reset cuts the connection in the middle of the request.
func Reset(r *http.Request, _ func() *http.Response) (*http.Response, error) {
	_, _ = io.CopyN(io.Discard, r.Body, 1000)
	return nil, errReset
}

// BlackHole never answers.
func BlackHole(r *http.Request, _ func() *http.Response) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// FailWith rejects the request with an S3 error.
func FailWith(status int, code string) Fault {
	return func(*http.Request, func() *http.Response) (*http.Response, error) { return refuse(status, code), nil }
}

// FailAfter serves the request, then returns an S3 error.
func FailAfter(status int, code string) Fault {
	return func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
		serve()
		return refuse(status, code), nil
	}
}

func refuse(status int, code string) *http.Response {
	w := httptest.NewRecorder()
	fail(w, status, code)
	return w.Result()
}

// On applies one fault to each successive request for an operation, and repeats the last one. A nil fault lets the request through.
func On(operation string, fates ...Fault) Fault {
	var asked atomic.Int32
	return func(r *http.Request, serve func() *http.Response) (*http.Response, error) {
		if Operation(r) != operation {
			return nil, nil
		}
		next := fates[min(int(asked.Add(1)), len(fates))-1]
		if next == nil {
			return nil, nil
		}
		return next(r, serve)
	}
}

// Both combines faults for different operations.
func Both(a, b Fault) Fault {
	return func(r *http.Request, serve func() *http.Response) (*http.Response, error) {
		if answer, err := a(r, serve); answer != nil || err != nil {
			return answer, err
		}
		return b(r, serve)
	}
}
