// Package addresses acquires the resources that a node's configuration selects by tag: an elastic IP address, and a network interface
// with its own address. It never takes a resource from another instance.
//
// EC2 releases both when the instance terminates. To add another kind of resource, define a pool for it.
package addresses

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/aws"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/node"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

const (
	// checkInterval is how often a node checks that it still has its resource. A shorter interval replaces a lost one sooner, but each
	// check is an EC2 request.
	checkInterval = 30 * time.Second
	// firstBackoff is the delay after the first failed attempt. Later delays grow to checkInterval.
	firstBackoff = 2 * time.Second
	// eagerFor is how long a node that finds all taken looks every firstBackoff. In an instance refresh its predecessor releases one in
	// that time, and the address is dark until the node looks.
	eagerFor = 15 * time.Minute
	// attemptTimeout bounds one attempt, allowing for EC2 throttling.
	attemptTimeout = time.Minute
)

// reconciler acquires and maintains one node's resources.
type reconciler struct {
	*node.Base
	clients  *aws.Clients
	metadata metadata
	self     facts.Instance // as observed at boot
	public   netip.Addr     // as last reported by the metadata service
}

// metadata reads a key of the instance metadata service.
type metadata interface {
	Get(ctx context.Context, key string) ([]byte, error)
}

// pool is the set of resources with a given tag. A node takes one of them.
type pool struct {
	name     string // the kind of resource, in the singular
	tag      string // KEY=VALUE
	reason   reasons.Reason
	find     func(context.Context, types.Filter) ([]item, error)
	take     func(ctx context.Context, id string) error
	setUp    func(context.Context) error // sets up the node's resource; called on every check
	released bool                        // a node that is ending releases its resource, and takes none

	has   bool      // the node had a resource at the last check
	taken time.Time // when the node last acquired one
}

// item is a resource in a pool.
type item struct {
	id         string
	mine, free bool
}

// errNoneFree ends the message that other nodes have all of a pool.
var errNoneFree = errors.New("is free")

// Warnings are the reasons for which Run warns.
var Warnings = []reasons.Reason{reasons.ElasticIPMissing, reasons.NetworkInterfaceMissing}

// Run acquires and maintains the configured resources until ctx ends. It releases none. The node is usable without them.
func Run(ctx context.Context, b *node.Base, cloud node.Cloud, s config.Addresses) {
	r := &reconciler{Base: b, clients: cloud.Clients, metadata: cloud.Meta, self: cloud.Instance, public: cloud.Instance.PublicIPv4}
	var pools sync.WaitGroup
	if s.ElasticIP != "" {
		pools.Go(func() { r.run(ctx, r.elasticIPs(s.ElasticIP)) })
	}
	if s.NetworkInterface != "" {
		pools.Go(func() { r.run(ctx, r.networkInterfaces(s.NetworkInterface)) })
	}
	pools.Wait()
}

// run reconciles a pool until ctx ends.
func (r *reconciler) run(ctx context.Context, p *pool) {
	ctx = progress.WithWaits(ctx, r.Recorder)
	for ctx.Err() == nil {
		if err := r.reconcile(ctx, p); err != nil {
			r.await(ctx, p, err)
		}
		_ = sleep.About(ctx, checkInterval) // the loop condition checks ctx
	}
}

// await retries until the node has a resource, and reports in the status why it has none yet.
func (r *reconciler) await(ctx context.Context, p *pool, err error) {
	wait := progress.WaitingOn(ctx, p.name, "one with the tag "+p.tag+" that is free")
	defer wait.Done()
	r.Logger.Info("address not acquired yet; retrying in the background", "error", err)
	for n, began := 0, time.Now(); err != nil; n++ {
		if ctx.Err() != nil {
			return
		}
		_, hint := reasons.Of(err)
		wait.Update(reasons.Message(err))
		r.Recorder.SetWarnings(p.reason, hint, reasons.Message(err))
		if p.released && errors.Is(err, errNoneFree) && time.Since(began) < eagerFor {
			n = 0
		}
		if sleep.About(ctx, sleep.Backoff(n, firstBackoff, checkInterval)) != nil {
			return
		}
		err = r.reconcile(ctx, p)
	}
	r.Recorder.Resolve(p.reason)
}

// reconcile acquires a resource if the node has none. While EC2 is unavailable, it assumes that the node still has its resource.
func (r *reconciler) reconcile(ctx context.Context, p *pool) error {
	if p.released && r.Ending.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	key, value, _ := strings.Cut(p.tag, "=")
	all, err := p.find(ctx, filter("tag:"+key, value))
	if err != nil && p.has {
		r.Logger.Info("cannot verify that the "+p.name+" is still attached", "error", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p.name, aws.Explain(err))
	}
	// EC2 is eventually consistent: what the node has just taken may still be listed as free.
	if p.has = slices.ContainsFunc(all, func(i item) bool { return i.mine }) || time.Since(p.taken) < attemptTimeout; p.has {
		return p.use(ctx)
	}
	free := slices.DeleteFunc(slices.Clone(all), func(i item) bool { return !i.free })
	if len(free) == 0 {
		return fmt.Errorf("%s: none of the %d with the tag %s %w", p.name, len(all), p.tag, errNoneFree)
	}
	// Nodes that start together begin at different offsets. A node that loses a race is rejected and tries the next resource.
	slices.SortFunc(free, func(a, b item) int { return strings.Compare(a.id, b.id) })
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(r.self.ID)) // it never fails
	first := int(hash.Sum32() % uint32(len(free)))
	for _, i := range slices.Concat(free[first:], free[:first]) {
		if err = aws.Explain(p.take(ctx, i.id)); err == nil {
			r.Logger.Info("acquired a free "+p.name, "id", i.id)
			p.has, p.taken = true, time.Now()
			return p.use(ctx)
		}
		if reason, _ := reasons.Of(err); reason != reasons.Unknown {
			break // a missing permission, for example: the next resource would fail too
		}
	}
	return fmt.Errorf("%s: %w", p.name, err)
}

func (p *pool) use(ctx context.Context) error {
	if err := p.setUp(ctx); err != nil {
		return fmt.Errorf("%s: %w", p.name, err)
	}
	return nil
}

func filter(name, value string) types.Filter {
	return types.Filter{Name: sdk.String(name), Values: []string{value}}
}
