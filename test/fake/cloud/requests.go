package cloud

import (
	"slices"
	"sync"
	"time"
)

// Request is one request that reached the cloud, refused ones included.
type Request struct {
	Time        time.Time
	Service     string // imds, ec2, autoscaling, elasticloadbalancing, sts, ssm, kms, route53
	Action      string // DescribeTags; for imds GetToken or Get
	Path        string
	Instance    string // calling instance, identified by its access key from IMDS; empty for other callers
	AccessKeyID string
	UserAgent   string // empty for imds
	Status      int    // 0: the connection was reset, or the client gave up
	Code        string // error code
	Faults      []string
}

// Counter is the key type of [Cloud.Counts].
type Counter struct{ Instance, Service, Action string }

// Requests returns all requests so far, in completion order.
func (c *Cloud) Requests() []Request {
	c.requests.mu.Lock()
	defer c.requests.mu.Unlock()
	return slices.Clone(c.requests.all)
}

// Counts returns the number of requests per instance and action.
func (c *Cloud) Counts() map[Counter]int {
	counts := map[Counter]int{}
	for _, r := range c.Requests() {
		counts[Counter{r.Instance, r.Service, r.Action}]++
	}
	return counts
}

// ServiceCounts returns the number of requests an instance sent to each service.
func (c *Cloud) ServiceCounts(instance string) map[string]int {
	counts := map[string]int{}
	for _, r := range c.Requests() {
		if r.Instance == instance {
			counts[r.Service]++
		}
	}
	return counts
}

// ResetRequests forgets the requests so far.
func (c *Cloud) ResetRequests() {
	c.requests.mu.Lock()
	defer c.requests.mu.Unlock()
	c.requests.all = nil
}

type recorder struct {
	mu  sync.Mutex
	all []Request
}

func (r *recorder) add(q Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, q)
}
