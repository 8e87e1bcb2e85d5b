package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"rekindle/agent/store"
)

// interceptor is an HTTP client for tests that use the real server on a fake clock, so that backoffs and timeouts take no time. The fake
// clock stops while a connection is open. A request that hangs must therefore hang in the client, where these tests inject their faults.
type interceptor struct {
	t      *testing.T
	server *place
	prefix string // of this test's objects
	fault  fault  // optional

	mu     sync.Mutex
	counts map[string]int // requests by operation
}

var prefixes atomic.Int32

// onFakeClock runs test in a synctest bubble, with a prefix of its own. The clock starts at the real time, because the server checks the
// time in each signature.
func (p *place) onFakeClock(t *testing.T, test func(t *testing.T, i *interceptor)) {
	p.onSkewedClock(t, 0, test)
}

// onSkewedClock is like onFakeClock, with a clock that is ahead of the server's by skew.
func (p *place) onSkewedClock(t *testing.T, skew time.Duration, test func(t *testing.T, i *interceptor)) {
	now := time.Now().Add(skew)
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(now))
		test(t, &interceptor{t: t, server: p, prefix: fmt.Sprintf("test-%d", prefixes.Add(1)), counts: map[string]int{}})
	})
}

// client returns an S3 client whose requests pass through i. The SDK does not retry, so every retry is the agent's.
func (i *interceptor) client() *s3.Client {
	return s3.New(i.server.Client().Options(), func(o *s3.Options) {
		o.HTTPClient, o.Retryer, o.ContinueHeaderThresholdBytes = i, aws.NopRetryer{}, -1
	})
}

func (i *interceptor) open(options ...store.S3Option) *store.S3 {
	return store.NewS3(i.client(), bucket, i.prefix, options...)
}

// direct returns a client for the same server without faults.
func (i *interceptor) direct() *interceptor {
	return &interceptor{t: i.t, server: i.server, prefix: i.prefix, counts: map[string]int{}}
}

// object returns what the server holds at key. The version is empty if there is no such object.
func (i *interceptor) object(key string) ([]byte, store.Version) {
	i.t.Helper()
	data, version, err := i.direct().open().Get(i.t.Context(), key)
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		i.t.Fatal(err)
	}
	return data, version
}

// uploads returns the number of unfinished multipart uploads on the server.
func (i *interceptor) uploads() int {
	i.t.Helper()
	out, err := i.direct().client().ListMultipartUploads(i.t.Context(), &s3.ListMultipartUploadsInput{Bucket: new(bucket), Prefix: new(i.prefix + "/")})
	if err != nil {
		i.t.Fatal(err)
	}
	return len(out.Uploads)
}

// count returns the number of requests for an operation.
func (i *interceptor) count(name string) int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.counts[name]
}

// Do implements the SDK's HTTP client.
func (i *interceptor) Do(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	if r.Method == http.MethodPut {
		checksum := r.Header.Get("X-Amz-Checksum-Sha256") + r.Header.Get("X-Amz-Checksum-Crc32") // Object Lock requires one
		if digest := r.Header.Get("X-Amz-Content-Sha256"); checksum == "" || len(digest) != 64 {
			i.t.Errorf("%s: checksum %q, signed digest %q", operation(r), checksum, digest)
		}
	}
	i.mu.Lock()
	i.counts[operation(r)]++
	i.mu.Unlock()
	serve := func() *http.Response {
		response, err := forward(r)
		if err != nil {
			i.t.Errorf("%s: %v", operation(r), err)
			return refuse(http.StatusBadGateway, "BadGateway")
		}
		return response
	}
	if i.fault != nil {
		if response, err := i.fault(r, serve); response != nil || err != nil {
			return response, err
		}
	}
	return serve(), nil
}

// forward sends r to the server, even if its context has ended. It buffers both bodies, so that no connection stays open.
func forward(r *http.Request) (*http.Response, error) {
	r = r.Clone(context.WithoutCancel(r.Context()))
	if err := buffer(&r.Body); err != nil {
		return nil, err
	}
	response, err := (&http.Transport{DisableKeepAlives: true, DisableCompression: true}).RoundTrip(r)
	if err != nil {
		return nil, err
	}
	return response, buffer(&response.Body)
}

// buffer replaces a body with a copy in memory.
func buffer(body *io.ReadCloser) error {
	data, err := io.ReadAll(*body)
	err = errors.Join(err, (*body).Close())
	*body = http.NoBody
	if len(data) > 0 {
		*body = io.NopCloser(bytes.NewReader(data))
	}
	return err
}

// fault intercepts a request inside the client and may respond in its place. Returning nil, nil lets the request through.
type fault func(r *http.Request, serve func() *http.Response) (*http.Response, error)

var errReset = errors.New("connection reset by peer")

// lost serves the request, then drops the connection.
func lost(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
	serve()
	return nil, errReset
}

// reset cuts the connection in the middle of the request.
func reset(r *http.Request, _ func() *http.Response) (*http.Response, error) {
	_, _ = io.CopyN(io.Discard, r.Body, 1000)
	return nil, errReset
}

// blackHole never answers.
func blackHole(r *http.Request, _ func() *http.Response) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// failWith rejects the request with an S3 error.
func failWith(status int, code string) fault {
	return func(*http.Request, func() *http.Response) (*http.Response, error) { return refuse(status, code), nil }
}

// failAfter serves the request, then returns an S3 error.
func failAfter(status int, code string) fault {
	return func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
		serve()
		return refuse(status, code), nil
	}
}

func refuse(status int, code string) *http.Response {
	w := httptest.NewRecorder()
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>m</Message></Error>", code)
	return w.Result()
}

// on applies one fault to each successive request for an operation, and repeats the last one. A nil fault lets the request through.
func on(name string, faults ...fault) fault {
	var requests atomic.Int32
	return func(r *http.Request, serve func() *http.Response) (*http.Response, error) {
		if operation(r) != name {
			return nil, nil
		}
		next := faults[min(int(requests.Add(1)), len(faults))-1]
		if next == nil {
			return nil, nil
		}
		return next(r, serve)
	}
}

// both combines faults for different operations.
func both(a, b fault) fault {
	return func(r *http.Request, serve func() *http.Response) (*http.Response, error) {
		if response, err := a(r, serve); response != nil || err != nil {
			return response, err
		}
		return b(r, serve)
	}
}

// operation returns the S3 operation name of a request.
func operation(r *http.Request) string {
	q := r.URL.Query()
	switch kind := map[bool]string{true: "Multipart"}[q.Has("uploadId")]; r.Method + kind {
	case "POST":
		return "CreateMultipartUpload"
	case "POSTMultipart":
		return "CompleteMultipartUpload"
	case "PUTMultipart":
		return "UploadPart"
	case "PUT":
		return "PutObject"
	case "DELETEMultipart":
		return "AbortMultipartUpload"
	case "DELETE":
		return "DeleteObject"
	case "HEAD":
		return "HeadObject"
	}
	switch {
	case q.Has("versions"):
		return "ListObjectVersions"
	case q.Has("list-type"):
		return "ListObjectsV2"
	}
	return "GetObject"
}
