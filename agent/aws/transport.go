package aws

import (
	"context"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
)

const (
	dialTimeout = 5 * time.Second
	// readTimeout is how long a connection may be idle in both directions. The SDK has no such limit, so a security group that drops
	// packets would block a boot forever.
	readTimeout = 30 * time.Second
)

// newHTTPClient returns a client whose connections time out when idle. It uses the SDK's client type so that AWS_CA_BUNDLE works.
func newHTTPClient(idle time.Duration) *awshttp.BuildableClient {
	dialer := &net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}
	return awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
		t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &idleTimeoutConn{Conn: conn, idle: idle}, nil
		}
		t.ForceAttemptHTTP2 = false // S3 has no HTTP/2, and a second protocol stack costs memory
		t.TLSHandshakeTimeout = dialTimeout
		t.MaxIdleConnsPerHost = 64 // assets and deltas are fetched in parallel
		t.IdleConnTimeout = idle
	})
}

// transportOf returns a client's transport, bypassing its redirect policy: the SDK's client follows 307 and 308.
func transportOf(client aws.HTTPClient) http.RoundTripper {
	switch c := client.(type) {
	case *awshttp.BuildableClient:
		return c.GetTransport()
	case *http.Client:
		return c.Transport
	}
	return http.DefaultTransport
}

// plainBodies hides the WriteTo method of smithy-go's request bodies. In v1.28.8 it returns io.EOF once the body is closed. If the
// response arrives first, as from a nearby store, net/http treats that as a failed write and closes the connection mid-response.
type plainBodies struct{ next aws.HTTPClient }

// Do implements aws.HTTPClient.
func (p plainBodies) Do(req *http.Request) (*http.Response, error) {
	if req.Body != nil && req.Body != http.NoBody {
		req = req.Clone(req.Context())
		req.Body = struct{ io.ReadCloser }{req.Body}
	}
	return p.next.Do(req)
}

// idleTimeoutConn is a connection that fails when idle for too long. Writes also extend the read deadline, so that a long upload
// does not time out.
type idleTimeoutConn struct {
	net.Conn
	idle time.Duration
}

func (c *idleTimeoutConn) Read(p []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(c.idle)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c *idleTimeoutConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.idle)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}
