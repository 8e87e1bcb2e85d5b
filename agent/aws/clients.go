// Package aws creates the agent's AWS clients. It handles credentials, region, endpoints, timeouts and retries uniformly across
// services and partitions.
//
// No region or domain is hard-coded. The region comes from IMDS or the configuration, and the DNS suffix from IMDS overrides the
// SDK's, because an isolated partition may be newer than the SDK.
//
// To add a service, add a constructor to services.go and its name to config.AWS.Endpoints.
package aws

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"golang.org/x/time/rate"

	"rekindle/agent/status/reasons"
	"rekindle/internal/egress"
	"rekindle/internal/fips"
)

const (
	maxAttempts = 8                // per call, unless AWS_MAX_ATTEMPTS is set
	maxBackoff  = 10 * time.Second // between attempts; each delay is random, up to this limit

	// An account's EC2 requests share a token bucket that refills many times a second. Throttled requests consume no tokens, so a
	// long backoff only yields them to other clients. The total retry time matches that of other services.
	ec2Attempts = 20
	ec2Backoff  = 2500 * time.Millisecond
)

// Options configures the node's region and how AWS is reached.
type Options struct {
	// Region is required. On a node it comes from IMDS (facts.Instance), as do Partition and DNSSuffix.
	Region string
	// Partition is kept for callers that build ARNs.
	Partition string
	// DNSSuffix is the services' domain ("amazonaws.com.cn"). If set, it overrides the SDK's domain for the region.
	DNSSuffix string
	// Endpoints overrides service URLs (s3, ec2, autoscaling, sts, ssm, kms, route53) and takes precedence over all other settings.
	Endpoints map[string]string
	// PathStyle puts the bucket into the path and not into the host name.
	PathStyle bool
	// FIPS selects the FIPS endpoints, if Region has any.
	FIPS bool
	// Route is the way to all services but IMDS.
	Route egress.Route
	// IMDS serves the role's credentials when neither the environment nor a shared configuration has any.
	// If nil, a client with a short timeout is used, which suits a laptop.
	IMDS *IMDS
	// UserAgent is sent with every request, as "name/version".
	UserAgent string
	// Transport overrides the HTTP transport of all services in tests.
	Transport http.RoundTripper
	Logger    *slog.Logger
}

// Clients creates service clients lazily, so an unused service costs no memory or requests. It is safe for concurrent use.
type Clients struct {
	opts   Options
	cfg    aws.Config
	plain  *http.Client
	domain string // overrides the domain of the SDK's endpoints, if set
	services
	many *rate.Limiter // limits DescribeInstancesLimited

	unrouted    aws.HTTPClient // as the SDK has loaded it, with AWS_CA_BUNDLE
	toStore     *Clients       // for S3 in storeRegion; set by Through
	storeRegion string
}

// New reads the environment and the shared configuration, but makes no request. Proxies (HTTPS_PROXY), FIPS and
// dual-stack endpoints (AWS_USE_FIPS_ENDPOINT, AWS_USE_DUALSTACK_ENDPOINT) and AWS_MAX_ATTEMPTS are honoured.
func New(ctx context.Context, o Options) (*Clients, error) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.IMDS == nil {
		o.IMDS = NewIMDS(IMDSOptions{Endpoint: o.Endpoints["imds"], Timeout: 2 * time.Second, Logger: o.Logger})
	}
	var client aws.HTTPClient = newHTTPClient(readTimeout)
	if o.Transport != nil {
		client = &http.Client{Transport: o.Transport, CheckRedirect: noRedirect}
	}
	endpoints := aws.FIPSEndpointStateUnset // the environment decides
	if o.FIPS && fips.HasEndpoints(o.Region) {
		endpoints = aws.FIPSEndpointStateEnabled
	}
	cfg, err := config.LoadDefaultConfig(ctx,
		config.WithUseFIPSEndpoint(endpoints),
		config.WithHTTPClient(client),
		config.WithEC2RoleCredentialOptions(func(r *ec2rolecreds.Options) { r.Client = o.IMDS }),
	)
	if err != nil {
		return nil, fmt.Errorf("aws: %w", reasons.Fail(reasons.CredentialsMissing,
			"correct the AWS_* variables or the shared configuration of the agent's unit", err))
	}
	c := &Clients{opts: o, many: rate.NewLimiter(manyRate, manyBurst), unrouted: cfg.HTTPClient}
	cfg.Region = cmp.Or(o.Region, cfg.Region)
	if cfg.Region == "" {
		return nil, fmt.Errorf("aws: %w", reasons.Fail(reasons.ConfigInvalid,
			"set AWS_REGION, or --region if the command has that flag; on EC2 it comes from IMDS", errors.New("no region is known")))
	}
	cfg.RetryMaxAttempts = max(cfg.RetryMaxAttempts, 0) // treat negative values as unset
	cfg.Retryer = retryer(cmp.Or(cfg.RetryMaxAttempts, maxAttempts), maxBackoff)
	cfg.Credentials = explainingProvider{cfg.Credentials}
	if name, version, ok := strings.Cut(o.UserAgent, "/"); ok {
		cfg.APIOptions = append(cfg.APIOptions, awsmiddleware.AddUserAgentKeyValue(name, version))
	}
	c.cfg = cfg
	c.take(o.Route) // only after loading: AWS_CA_BUNDLE requires the SDK's client type
	if c.domain, err = domainOverride(ctx, cfg.Region, o.DNSSuffix); err != nil {
		return nil, err
	}
	if c.domain != "" {
		o.Logger.Warn("the SDK and IMDS disagree on the region's domain; using the one from IMDS", "region", cfg.Region, "domain", c.domain)
	}
	return c, nil
}

// noRedirect matches the SDK's client: S3 returns 301 for a bucket in another region, and the body has the explanation.
func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// retryer returns the SDK's standard retryer without its token bucket, so that a boot survives a minute-long service outage.
// The caller's deadline bounds the retries.
func retryer(attempts int, backoff time.Duration) func() aws.Retryer {
	return func() aws.Retryer {
		return retry.NewStandard(func(o *retry.StandardOptions) {
			o.MaxAttempts = attempts
			o.MaxBackoff = backoff
			o.RateLimiter = ratelimit.None
		})
	}
}

// Region returns the clients' region.
func (c *Clients) Region() string { return c.cfg.Region }

// Partition returns Options.Partition, the second field of an ARN.
func (c *Clients) Partition() string { return c.opts.Partition }

// Credentials returns the clients' credentials provider, for callers that sign their own requests.
func (c *Clients) Credentials() aws.CredentialsProvider { return c.cfg.Credentials }

// HTTPClient returns a client with the same proxies, CAs and limits as the service clients. It does not follow redirects or sign requests.
func (c *Clients) HTTPClient() *http.Client { return c.plain }

// explainingProvider adds a reason to credential errors.
type explainingProvider struct{ aws.CredentialsProvider }

// Retrieve implements aws.CredentialsProvider.
func (e explainingProvider) Retrieve(ctx context.Context) (aws.Credentials, error) {
	credentials, err := e.CredentialsProvider.Retrieve(ctx)
	return credentials, explainCredentials(err)
}
