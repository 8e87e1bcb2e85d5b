package aws

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"
	"github.com/aws/aws-sdk-go-v2/service/ssm"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"rekindle/internal/fips"
)

// services caches the clients created so far.
//
// Do not use the clients with generics or put them in interfaces; wrap the required method in a func instead. text/template makes the
// linker keep every exported method of every type reachable by reflection, which is 20 MB for the EC2 client alone.
type services struct {
	mu      sync.Mutex
	s3      map[string]*s3.Client // by region
	once    struct{ ec2, ssm, kms, sts, route53, scaling sync.Once }
	ec2     *ec2.Client
	ssm     *ssm.Client
	kms     *kms.Client
	sts     *sts.Client
	route53 *route53.Client
	scaling *autoscaling.Client

	storeAhead atomic.Int64 // see StoreClockAhead
}

// config returns the SDK configuration for a service. An endpoint override takes precedence over the environment and the shared
// configuration.
func (c *Clients) config(service string) aws.Config {
	cfg := c.cfg
	if given := c.endpoint(service); given != nil {
		cfg.BaseEndpoint, cfg.ConfigSources = given, nil
	}
	return cfg
}

// S3 returns a client for buckets in the given region, or in the node's region if it is empty.
//
// With a custom endpoint, checksums are sent only on request, because several S3-compatible stores reject the SDK's default trailers.
func (c *Clients) S3(region string) *s3.Client {
	region = cmp.Or(region, c.cfg.Region)
	if c.toStore != nil && region == c.storeRegion {
		return c.toStore.S3(region)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if client, ok := c.s3[region]; ok {
		return client
	}
	client := s3.NewFromConfig(c.config("s3"), func(o *s3.Options) {
		o.Region = region
		o.HTTPClient = &storeContact{next: storeClock{o.HTTPClient, &c.storeAhead}, logger: c.opts.Logger}
		o.UsePathStyle = c.opts.PathStyle
		if c.opts.FIPS && !fips.HasEndpoints(region) {
			o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateUnset
		}
		o.DisableLogOutputChecksumValidationSkipped = true
		if c.opts.Endpoints["s3"] != "" {
			o.RequestChecksumCalculation = aws.RequestChecksumCalculationWhenRequired
			o.ResponseChecksumValidation = aws.ResponseChecksumValidationWhenRequired
		}
	})
	if c.s3 == nil {
		c.s3 = map[string]*s3.Client{}
	}
	c.s3[region] = client
	return client
}

// EC2 returns the EC2 client.
func (c *Clients) EC2() *ec2.Client {
	c.once.ec2.Do(func() {
		c.ec2 = ec2.NewFromConfig(c.config("ec2"), func(o *ec2.Options) {
			o.Retryer = retryer(cmp.Or(c.cfg.RetryMaxAttempts, ec2Attempts), ec2Backoff)()
		})
	})
	return c.ec2
}

// SSM returns the Systems Manager client, used for parameters.
func (c *Clients) SSM() *ssm.Client {
	c.once.ssm.Do(func() { c.ssm = ssm.NewFromConfig(c.config("ssm")) })
	return c.ssm
}

// KMS returns the KMS client.
func (c *Clients) KMS() *kms.Client {
	c.once.kms.Do(func() { c.kms = kms.NewFromConfig(c.config("kms"), useReplicas) })
	return c.kms
}

// STS returns the client for the regional STS endpoint.
func (c *Clients) STS() *sts.Client {
	c.once.sts.Do(func() { c.sts = sts.NewFromConfig(c.config("sts")) })
	return c.sts
}

// Route53 returns the Route 53 client. The service has one endpoint per partition.
func (c *Clients) Route53() *route53.Client {
	c.once.route53.Do(func() { c.route53 = route53.NewFromConfig(c.config("route53")) })
	return c.route53
}

// AutoScaling returns the EC2 Auto Scaling client.
func (c *Clients) AutoScaling() *autoscaling.Client {
	c.once.scaling.Do(func() { c.scaling = autoscaling.NewFromConfig(c.config("autoscaling")) })
	return c.scaling
}

// Quotas returns a new Service Quotas client. Nodes do not use it.
func (c *Clients) Quotas() *servicequotas.Client {
	return servicequotas.NewFromConfig(c.config("servicequotas"))
}
