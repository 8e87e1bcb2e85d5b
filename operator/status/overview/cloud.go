package overview

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scaling "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"rekindle/agent/aws"
	health "rekindle/agent/health/scaling"
)

const (
	// cloudTimeout bounds each of the two rounds of requests to EC2 and Auto Scaling.
	cloudTimeout = 3 * time.Second
	roleTag      = "rekindle:role"
	terminating  = "autoscaling:EC2_INSTANCE_TERMINATING"
)

// Cloud is the way to EC2 and Auto Scaling.
type Cloud struct {
	// Connect returns the clients. Without it, neither service is asked.
	Connect func(context.Context) (*aws.Clients, error)
	// Groups is false if only EC2 has an endpoint.
	Groups bool
}

// Machine is what EC2 says of an instance.
type Machine struct {
	State  aws.InstanceState `json:"state"`            // its state, or `not found`
	Since  time.Time         `json:"since,omitzero"`   // when it was told to stop or end, if EC2 says
	Failed []string          `json:"failed,omitempty"` // the status checks that fail: `instance`, `system` or `ebs`
	Passes bool              `json:"passes"`           // EC2 has run its status checks, and they pass
	Group  string            `json:"group,omitempty"`  // its Auto Scaling group, by its tag

	dnsName string
}

// GroupRecords are what Auto Scaling says of a group.
type GroupRecords struct {
	scaling.AutoScalingGroup
	Hook *scaling.LifecycleHook // the termination hook with the longest timeout; nil if none is known
}

// queryEC2 reads the states of instances. It returns nil if EC2 cannot be asked.
func (r *reader) queryEC2(ctx context.Context, ids []string) *aws.Clients {
	if r.Cloud.Connect == nil {
		r.NoEC2 = errors.New("the store is not in AWS")
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, cloudTimeout)
	defer cancel()
	clients, err := r.Cloud.Connect(ctx)
	if err != nil || len(ids) == 0 {
		r.NoEC2 = err
		return nil
	}

	found, unknown, err := aws.Instances(ctx, clients.DescribeInstances, ids)
	if err != nil {
		r.NoEC2 = err
		return nil
	}
	r.Machines = map[string]Machine{}
	for _, id := range ids {
		i, there := found[id]
		switch {
		case there:
			r.Machines[id] = Machine{State: aws.StateOf(i), Since: aws.StateSince(i), Group: tagOf(i, aws.GroupTag),
				dnsName: awssdk.ToString(i.PrivateDnsName)}
		case slices.Contains(unknown, id):
			r.unasked(fmt.Errorf("EC2 does not answer about %s: its zone may be disrupted", id))
		default:
			r.Machines[id] = Machine{State: aws.NotFound}
		}
	}
	return clients
}

func tagOf(i types.Instance, key string) string {
	at := slices.IndexFunc(i.Tags, func(t types.Tag) bool { return awssdk.ToString(t.Key) == key })
	if at < 0 {
		return ""
	}
	return awssdk.ToString(i.Tags[at].Value)
}

// unasked notes an optional request that has failed.
func (r *reader) unasked(err error) {
	if err != nil {
		r.keep(nil, func() { r.Unasked = append(r.Unasked, err) })
	}
}

// investigate reads what explains the absent instances: their status checks and their groups. None of it changes the verdict.
func (r *reader) investigate(ctx context.Context, clients *aws.Clients, cluster string, absent []Absence) {
	var running []string
	groups := map[string]bool{}
	for _, a := range absent {
		m := r.Machines[a.Instance]
		groups[m.Group] = true
		if m.State == aws.Running {
			running = append(running, a.Instance)
		}
	}

	// A terminated instance loses its tags, so its group can only be found among those of the cluster.
	which := &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: slices.Sorted(maps.Keys(groups))}
	if groups[""] {
		which = health.OfCluster(cluster)
	}

	var asking sync.WaitGroup
	if len(running) > 0 {
		asking.Go(func() { r.unasked(r.queryChecks(ctx, clients, running)) })
	}
	if r.Cloud.Groups {
		asking.Go(func() { r.unasked(r.queryGroups(ctx, clients, which, groups)) })
	}
	asking.Wait()
}

func (r *reader) queryChecks(ctx context.Context, clients *aws.Clients, ids []string) error {
	out, err := clients.EC2().DescribeInstanceStatus(ctx, &ec2.DescribeInstanceStatusInput{InstanceIds: ids})
	if err != nil {
		return fmt.Errorf("the status checks are unknown: ec2:DescribeInstanceStatus: %w", err)
	}
	for _, s := range out.InstanceStatuses {
		results := map[string]types.SummaryStatus{
			"instance": cmp.Or(s.InstanceStatus, new(types.InstanceStatusSummary)).Status,
			"system":   cmp.Or(s.SystemStatus, new(types.InstanceStatusSummary)).Status,
			"ebs":      cmp.Or(s.AttachedEbsStatus, new(types.EbsStatusSummary)).Status,
		}
		r.keep(nil, func() {
			m := r.Machines[awssdk.ToString(s.InstanceId)]
			for _, check := range slices.Sorted(maps.Keys(results)) {
				if results[check] == types.SummaryStatusImpaired {
					m.Failed = append(m.Failed, check)
				}
			}
			m.Passes = len(m.Failed) == 0 && results["instance"] == types.SummaryStatusOk && results["system"] == types.SummaryStatusOk
			r.Machines[awssdk.ToString(s.InstanceId)] = m
		})
	}
	return nil
}

// queryGroups reads groups, and the hooks of those that are named in hooked.
func (r *reader) queryGroups(ctx context.Context, clients *aws.Clients, which *autoscaling.DescribeAutoScalingGroupsInput,
	hooked map[string]bool,
) error {
	which.MaxRecords = new(int32(100)) // the most that one answer can have
	out, err := clients.AutoScaling().DescribeAutoScalingGroups(ctx, which)
	if err != nil {
		return fmt.Errorf("the groups are unknown: autoscaling:DescribeAutoScalingGroups: %w", err)
	}

	groups := make([]GroupRecords, len(out.AutoScalingGroups))
	failures := make([]error, len(groups))
	var asking sync.WaitGroup
	for i, g := range out.AutoScalingGroups {
		groups[i].AutoScalingGroup = g
		if hooked[awssdk.ToString(g.AutoScalingGroupName)] {
			asking.Go(func() { groups[i].Hook, failures[i] = terminationHook(ctx, clients, g.AutoScalingGroupName) })
		}
	}
	asking.Wait()
	r.keep(nil, func() { r.Groups = groups })
	return cmp.Or(failures...)
}

func terminationHook(ctx context.Context, clients *aws.Clients, group *string) (longest *scaling.LifecycleHook, err error) {
	out, err := clients.AutoScaling().DescribeLifecycleHooks(ctx, &autoscaling.DescribeLifecycleHooksInput{AutoScalingGroupName: group})
	if err != nil {
		return nil, fmt.Errorf("the hooks are unknown: autoscaling:DescribeLifecycleHooks: %w", err)
	}
	for _, h := range out.LifecycleHooks {
		longer := longest == nil || awssdk.ToInt32(h.HeartbeatTimeout) > awssdk.ToInt32(longest.HeartbeatTimeout)
		if awssdk.ToString(h.LifecycleTransition) == terminating && longer {
			longest = &h
		}
	}
	return longest, nil
}
