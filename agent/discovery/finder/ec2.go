package finder

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/discovery"
	"rekindle/agent/etcd"
	"rekindle/agent/versions"
	"rekindle/internal/sleep"
)

// The DescribeInstances rate limit is shared by the whole account and may be exhausted for minutes. Nothing here waits for EC2: masters
// send each request once, and back off after a failure.
const (
	ec2Timeout    = 3 * time.Second
	ec2MinBackoff = 10 * time.Second // after the first failure; doubles up to ec2MaxBackoff
	ec2MaxBackoff = 5 * time.Minute
	// seedCleanupInterval is how often a master checks for seeds of terminated instances. Each check is one EC2 request per
	// master. With a longer interval, booting nodes try terminated masters for longer.
	seedCleanupInterval = 30 * time.Minute
)

var errEC2Backoff = errors.New("backing off after a failed EC2 request")

// ec2Backoff shares one Pacer among the finder's goroutines.
type ec2Backoff struct {
	mu    sync.Mutex
	pacer sleep.Pacer
}

func (b *ec2Backoff) due() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pacer.Due(time.Now())
}

// record records the outcome of a request.
func (b *ec2Backoff) record(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pacer.Record(err, sleep.Jitter(ec2MinBackoff), sleep.Jitter(ec2MaxBackoff))
}

// describe calls DescribeInstances without retries.
func (f *finder) describe(ctx context.Context, input *ec2.DescribeInstancesInput, _ ...func(*ec2.Options)) (*ec2.DescribeInstancesOutput, error) {
	if f.cloud.Clients == nil {
		return nil, errors.New("no clients")
	}
	ctx, cancel := context.WithTimeout(ctx, ec2Timeout)
	defer cancel()
	out, err := f.cloud.Clients.EC2().DescribeInstances(ctx, input, func(o *ec2.Options) { o.Retryer = awssdk.NopRetryer{} })
	f.ec2.record(err)
	return out, err
}

// instanceAddresses queries EC2 for the addresses of the cluster's running instances. If among is not nil, it selects the instances that
// have one of those addresses instead, including stopped ones.
func (f *finder) instanceAddresses(ctx context.Context, among []netip.Addr) (all [][]netip.Addr, err error) {
	filter := func(name string, values ...string) types.Filter { return types.Filter{Name: &name, Values: values} }
	if among == nil {
		return f.addresses(ctx, filter("instance-state-name", "pending", "running"), filter("tag:rekindle:cluster", f.settings.Cluster))
	}
	for name, of := range map[string][]netip.Addr{
		"private-ip-address": slices.DeleteFunc(slices.Clone(among), netip.Addr.Is6),
		"ipv6-address":       slices.DeleteFunc(slices.Clone(among), netip.Addr.Is4),
	} {
		if len(of) == 0 {
			continue
		}
		some, err := f.addresses(ctx, filter("instance-state-name", "pending", "running", "stopping", "stopped"), filter(name, texts(of)...))
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}

// addresses returns the addresses of the instances that match filters, limited to this node's IP families.
func (f *finder) addresses(ctx context.Context, filters ...types.Filter) (all [][]netip.Addr, err error) {
	input := &ec2.DescribeInstancesInput{Filters: filters}
	for {
		page, err := f.describe(ctx, input)
		if err != nil {
			return nil, err
		}
		for _, r := range page.Reservations {
			for _, i := range r.Instances {
				var own []netip.Addr
				for _, text := range []*string{i.PrivateIpAddress, i.Ipv6Address} {
					address, err := netip.ParseAddr(awssdk.ToString(text))
					if err == nil && slices.ContainsFunc(f.own.Addresses, func(a netip.Addr) bool { return a.Is4() == address.Is4() }) {
						own = append(own, address)
					}
				}
				if len(own) > 0 {
					all = append(all, own)
				}
			}
		}
		if input.NextToken = page.NextToken; awssdk.ToString(input.NextToken) == "" {
			return all, nil
		}
	}
}

// gone returns the addresses that belong to no running or restartable instance.
func (f *finder) gone(ctx context.Context, addresses []netip.Addr) ([]netip.Addr, error) {
	if !f.ec2.due() {
		return nil, errEC2Backoff
	}
	found, err := f.instanceAddresses(ctx, addresses)
	if err != nil {
		return nil, err
	}
	inUse := slices.Concat(found...)
	if !slices.ContainsFunc(f.own.Addresses, func(a netip.Addr) bool { return slices.Contains(addresses, a) }) {
		// EC2 must find this instance by its own address: in the wrong account or VPC, every address would look gone.
		if own, err := f.instanceAddresses(ctx, f.own.Addresses[:1]); err != nil || len(own) == 0 {
			return nil, err
		}
	}
	return slices.DeleteFunc(slices.Clone(addresses), func(a netip.Addr) bool { return slices.Contains(inUse, a) }), nil
}

// cleanUpSeeds removes the seeds of terminated instances from the store until ctx ends, so that booting nodes do not try them.
func (f *finder) cleanUpSeeds(ctx context.Context) {
	states := &etcd.InstanceStates{Self: f.own.Instance, Memory: f.Memory, Describe: f.describe, Every: seedCleanupInterval}
	for sleep.About(ctx, seedCleanupInterval) == nil {
		if !f.ec2.due() {
			continue
		}
		if err := f.withdrawGone(ctx, states.Query); err != nil && ctx.Err() == nil {
			f.Logger.Info("cannot remove the seeds of terminated instances", "error", err)
		}
	}
}

// withdrawGone queries the instances of all other nodes' seeds and grants, and ends only those that EC2 reports as gone.
func (f *finder) withdrawGone(ctx context.Context, query func(context.Context, []string) (etcd.Instances, error)) error {
	seeds, err := discovery.Seeds(ctx, f.cloud.Records)
	if err != nil {
		return err
	}
	var others []string
	for _, s := range seeds {
		others = append(others, s.Instance)
	}
	record, err := versions.Read(ctx, f.cloud.Records)
	if err != nil {
		return err
	}
	others = slices.AppendSeq(others, maps.Keys(record.Servers)) // etcd-only nodes have no seed
	others = append(others, f.silentHolders()...)
	slices.Sort(others)
	others = slices.DeleteFunc(slices.Compact(others), func(id string) bool { return id == f.own.Instance })
	if len(others) == 0 {
		return nil
	}
	states, err := query(ctx, others)
	if err != nil {
		return err
	}
	maps.DeleteFunc(states.Gone, func(_ string, gone bool) bool { return !gone })
	if len(states.Gone) == 0 {
		return nil
	}
	gone := slices.Sorted(maps.Keys(states.Gone))
	f.Logger.Info("removing the seeds of terminated instances", "instances", gone)
	return errors.Join(discovery.Withdraw(ctx, f.cloud.Records, gone...), f.revoke(states.Gone),
		versions.Forget(ctx, f.cloud.Records, func(id string, _ versions.Server) bool { return states.Gone[id] }))
}
