package aws

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// emptyDigest is the SHA-256 of a GET's empty body.
const emptyDigest = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

// ProveIdentity returns a presigned GetCallerIdentity URL for the regional STS. Requesting it with the given headers returns the
// signer's identity. The signature covers exactly these headers and host.
//
// The signing time is at, which may differ from the local clock. STS accepts the URL for 15 minutes after that and ignores
// X-Amz-Expires (aws/aws-sdk-go#2167), which is set for verifiers that check it.
//
// The URL contains the session token and must not be logged.
func (c *Clients) ProveIdentity(ctx context.Context, headers map[string]string, at time.Time) (string, error) {
	base, err := c.STSEndpoint(ctx)
	if err != nil {
		return "", err
	}
	credentials, err := c.cfg.Credentials.Retrieve(ctx)
	if err != nil {
		return "", fmt.Errorf("aws: proof of identity: %w", err)
	}
	base.RawQuery = "Action=GetCallerIdentity&Version=2011-06-15&X-Amz-Expires=60"
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base.String(), nil)
	if err != nil {
		return "", fmt.Errorf("aws: proof of identity: %w", err)
	}
	want := []string{"host"}
	for name, value := range headers {
		req.Header.Set(name, value)
		want = append(want, strings.ToLower(name))
	}
	slices.Sort(want)
	signed, _, err := v4.NewSigner().PresignHTTP(ctx, credentials, req, emptyDigest, "sts", c.cfg.Region, at.UTC())
	if err != nil {
		return "", fmt.Errorf("aws: proof of identity: %w", err)
	}
	u, err := url.Parse(signed)
	if err != nil {
		return "", fmt.Errorf("aws: proof of identity: %w", err)
	}
	// The signer leaves some headers out (User-Agent) and moves others into the URL (X-Amz-*).
	if got := u.Query().Get("X-Amz-SignedHeaders"); got != strings.Join(want, ";") {
		return "", fmt.Errorf("aws: proof of identity: cannot sign all of the headers %v, only %s", slices.Sorted(maps.Keys(headers)), got)
	}
	return signed, nil
}

// STSEndpoint returns the base URL that STS() uses, honouring endpoint overrides, the partition's domain, FIPS and dual-stack.
// It makes no request.
func (c *Clients) STSEndpoint(ctx context.Context) (*url.URL, error) {
	o := c.STS().Options()
	return c.stsEndpoint(ctx, sts.EndpointParameters{
		UseDualStack: aws.Bool(o.EndpointOptions.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled),
		UseFIPS:      aws.Bool(o.EndpointOptions.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled),
		Endpoint:     o.BaseEndpoint,
	})
}

// PublicSTSEndpoint returns the default base URL of the regional STS, which clients without this configuration use.
func (c *Clients) PublicSTSEndpoint(ctx context.Context) (*url.URL, error) {
	return c.stsEndpoint(ctx, sts.EndpointParameters{UseDualStack: aws.Bool(false), UseFIPS: aws.Bool(false)})
}

// TwinSTSEndpoint returns what STSEndpoint returns on a node with the other value of Options.FIPS.
func (c *Clients) TwinSTSEndpoint(ctx context.Context) (*url.URL, error) {
	options := c.opts
	options.FIPS = !options.FIPS
	twin, err := New(ctx, options)
	if err != nil {
		return nil, err
	}
	return twin.STSEndpoint(ctx)
}

func (c *Clients) stsEndpoint(ctx context.Context, p sts.EndpointParameters) (*url.URL, error) {
	o := c.STS().Options()
	p.Region, p.UseGlobalEndpoint = &o.Region, aws.Bool(false)
	found, err := o.EndpointResolverV2.ResolveEndpoint(ctx, p)
	if err != nil {
		return nil, fmt.Errorf("aws: STS endpoint in %s: %w", o.Region, err)
	}
	u := found.URI
	if u.Path == "" {
		u.Path = "/" // the canonical form for signing
	}
	return &u, nil
}
