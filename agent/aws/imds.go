package aws

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"

	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

const (
	imdsIPv4 = "http://169.254.169.254"
	imdsIPv6 = "http://[fd00:ec2::254]"

	imdsTimeout        = 2 * time.Minute       // default of IMDSOptions.Timeout
	imdsAttemptTimeout = 2 * time.Second       // one request; IMDS answers within milliseconds or not at all
	imdsMinBackoff     = 50 * time.Millisecond // before the first retry
	imdsMaxBackoff     = 1 * time.Second       // a boot should not sleep long after IMDS came up
	imdsMaxBody        = 1 << 20               // user-data is at most 16 KiB
)

// ErrNotFound means that IMDS returned 404: the key does not currently exist.
var ErrNotFound = errors.New("not in IMDS")

// IMDSOptions configures access to the instance metadata service. The zero value works on EC2.
type IMDSOptions struct {
	// Endpoint overrides the well-known addresses. If empty, AWS_EC2_METADATA_SERVICE_ENDPOINT applies, then
	// AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE, then 169.254.169.254 with fd00:ec2::254 as a fallback.
	Endpoint string
	// Timeout bounds one Get with all its retries, besides the caller's context. Default two minutes.
	Timeout time.Duration
	// Transport overrides the HTTP transport in tests. It must not use a proxy.
	Transport http.RoundTripper
	Logger    *slog.Logger
}

// IMDS is an IMDSv2-only client. It waits for the service to come up, caches the session token, and renews the token when it
// expires or is rejected. It is safe for concurrent use.
type IMDS struct {
	endpoints []*endpoint
	preferred atomic.Int32 // index of the endpoint that answered last
	timeout   time.Duration
	log       *slog.Logger
	disabled  bool
	roleUntil func() time.Time // deadline for a missing role to appear; fixed by the first call
}

// endpoint is one IMDS address. Each has its own client and session token.
type endpoint struct {
	url    string
	client *imds.Client
}

// NewIMDS returns an IMDS client. It makes no request.
func NewIMDS(o IMDSOptions) *IMDS {
	m := &IMDS{
		timeout: cmp.Or(o.Timeout, imdsTimeout), log: cmp.Or(o.Logger, slog.New(slog.DiscardHandler)),
		disabled:  strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true"),
		roleUntil: sync.OnceValue(func() time.Time { return time.Now().Add(roleWait) }),
	}
	transport := o.Transport
	if transport == nil {
		transport = imdsTransport()
	}
	for _, url := range imdsURLs(o.Endpoint) {
		m.endpoints = append(m.endpoints, &endpoint{url: url, client: imds.New(imds.Options{
			Endpoint:       url,
			HTTPClient:     &tracingClient{transport},
			EnableFallback: aws.FalseTernary, // never IMDSv1
			// Get does its own retries and reports the wait. Nested retries would multiply the timeouts.
			Retryer:               aws.NopRetryer{},
			DisableDefaultTimeout: true,
			ClientEnableState:     imds.ClientEnabled,
		})})
	}
	return m
}

func imdsURLs(endpoint string) []string {
	if endpoint == "" {
		endpoint = os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")
	}
	switch mode := os.Getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"); {
	case endpoint != "":
		return []string{endpoint}
	case strings.EqualFold(mode, "IPv4"):
		return []string{imdsIPv4}
	case strings.EqualFold(mode, "IPv6"):
		return []string{imdsIPv6}
	}
	return []string{imdsIPv4, imdsIPv6}
}

// Get reads a path below /latest/: "meta-data/placement/region", "dynamic/...", "user-data".
//
// It retries with jitter until it gets a response, ctx is done or IMDSOptions.Timeout expires. A missing key returns
// ErrNotFound immediately. Other errors carry reasons.IMDSUnreachable and a hint.
func (m *IMDS) Get(ctx context.Context, key string) ([]byte, error) {
	if m.disabled {
		return nil, unreached("unset the variable for the agent's unit",
			errors.New("imds: AWS_EC2_METADATA_DISABLED=true is in the agent's environment"))
	}
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	began, endWait := time.Now(), func() {}
	defer func() { endWait() }()
	var previous error // from the previous attempt
	for attempt := 1; ; attempt++ {
		data, err := m.try(ctx, key)
		if err == nil || errors.Is(err, ErrNotFound) {
			return data, err
		}
		if ctx.Err() != nil && previous != nil {
			err = previous // this attempt was interrupted, so its error is less informative
		}
		previous = err
		failure, ok := errors.AsType[*imdsError](err)
		if ok && !failure.retryable() {
			return nil, fmt.Errorf("imds: %s: %w", key, failure.explain())
		}
		if attempt == 1 {
			endWait = progress.Waiting(ctx, "imds", "an answer from "+m.endpoints[0].url)
			m.log.Info("waiting for IMDS", "endpoint", m.endpoints[0].url, "err", err)
		}
		if ok && failure.status == http.StatusUnauthorized && attempt == 1 {
			continue // the token expired or IMDS restarted; the client has dropped the token, so retry immediately
		}
		if sleep.About(ctx, sleep.Backoff(attempt-1, imdsMinBackoff, imdsMaxBackoff)) == nil {
			continue
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return nil, fmt.Errorf("imds: %s: %w", key, context.Cause(ctx))
		}
		if ok {
			err = failure.explain()
		}
		return nil, fmt.Errorf("imds: %s: %w after %s and %d attempts: %w",
			key, context.DeadlineExceeded, time.Since(began).Round(time.Millisecond), attempt, err)
	}
}

// try queries the endpoint that responded last, and falls back to the others if it is unreachable.
func (m *IMDS) try(ctx context.Context, key string) (data []byte, err error) {
	first := int(m.preferred.Load())
	var firstErr error
	for i := range m.endpoints {
		n := (first + i) % len(m.endpoints)
		data, err = m.endpoints[n].get(ctx, key)
		failure, answered := errors.AsType[*imdsError](err)
		if err == nil || errors.Is(err, ErrNotFound) || answered && failure.status != 0 {
			m.preferred.Store(int32(n))
			return data, err
		}
		if firstErr == nil {
			firstErr = err // report the preferred address; the fallback's "network is unreachable" would mislead
		}
	}
	return nil, firstErr
}

func (e *endpoint) get(ctx context.Context, key string) ([]byte, error) {
	seen := new(attemptTrace)
	ctx = context.WithValue(ctx, attemptTraceKey{}, seen)
	out, err := e.client.GetMetadata(ctx, &imds.GetMetadataInput{Path: "../" + key}) // the SDK resolves paths relative to meta-data/
	if err != nil {
		return nil, seen.explain(e.url, err)
	}
	defer out.Content.Close()
	return io.ReadAll(out.Content)
}

// roleWait is how long to wait for the instance role after it is first found missing. EC2 attaches the profile asynchronously, so a
// fast boot can get ahead of it. After that, a missing role is an immediate error.
const roleWait = 15 * time.Second

// GetMetadata implements the ec2rolecreds client, so that role credentials share this client's connection and token. It waits for a
// role that is not attached yet.
func (m *IMDS) GetMetadata(
	ctx context.Context, in *imds.GetMetadataInput, _ ...func(*imds.Options),
) (*imds.GetMetadataOutput, error) {
	key := path.Join("meta-data", in.Path)
	if strings.HasSuffix(in.Path, "/") {
		key += "/"
	}
	data, err := m.Get(ctx, key)
	if errors.Is(err, ErrNotFound) && strings.HasPrefix(key, "meta-data/iam/") {
		data, err = m.waitForRole(ctx, key)
	}
	if err != nil {
		return nil, err
	}
	return &imds.GetMetadataOutput{Content: io.NopCloser(bytes.NewReader(data))}, nil
}

func (m *IMDS) waitForRole(ctx context.Context, key string) ([]byte, error) {
	ctx, cancel := context.WithDeadline(ctx, m.roleUntil())
	defer cancel()
	defer progress.Waiting(ctx, "imds: role", "credentials of an instance profile")()
	for n := 0; sleep.About(ctx, sleep.Backoff(n, imdsMinBackoff, imdsMaxBackoff)) == nil; n++ {
		data, err := m.Get(ctx, key)
		if err == nil || ctx.Err() == nil && !errors.Is(err, ErrNotFound) {
			return data, err
		}
	}
	return nil, ErrNotFound
}
