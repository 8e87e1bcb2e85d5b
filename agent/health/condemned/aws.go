package condemned

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scalingtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	rekindleaws "rekindle/agent/aws"
)

// instance is what AWS says about a suspect.
type instance struct {
	id, group string
	address   netip.Addr
	state     rekindleaws.InstanceState
	groupDecision
}

// condemned returns the suspects that are condemned, and the suspects whose group this master may not describe.
func (t *Terminator) condemned(ctx context.Context, suspects map[string]suspect) (all []instance, err error) {
	ids := slices.Sorted(maps.Keys(suspects))
	found, _, err := rekindleaws.Instances(ctx, t.Clients.DescribeInstancesLimited, ids)
	if err != nil {
		return nil, err
	}

	for _, id := range ids {
		if i, there := found[id]; there && !rekindleaws.StateOf(i).Gone() {
			address, _ := netip.ParseAddr(aws.ToString(i.PrivateIpAddress)) // an instance that shuts down may have lost its address
			all = append(all, instance{id: id, group: groupOf(i), address: address, state: rekindleaws.StateOf(i)})
		}
	}

	groups, err := t.groups(ctx, all)
	for n, i := range all {
		all[n].groupDecision = decisionOf(groups[i.group], i.id, suspects[i.id].member)
		all[n].groupDenied = i.group != "" && rekindleaws.Denied(err)
	}
	return slices.DeleteFunc(all, func(i instance) bool { return !i.isCondemned() && !i.groupDenied }), err
}

// isCondemned reports whether EC2 or the group has decided to terminate an instance.
func (i instance) isCondemned() bool {
	return i.state == rekindleaws.ShuttingDown || i.terminating || i.blocksSuccessor
}

// groups returns the instances' groups by name.
func (t *Terminator) groups(ctx context.Context, instances []instance) (map[string]scalingtypes.AutoScalingGroup, error) {
	var names []string
	for _, i := range instances {
		if i.group != "" && !slices.Contains(names, i.group) {
			names = append(names, i.group)
		}
	}
	if len(names) == 0 {
		return nil, nil
	}

	found, err := t.Clients.AutoScaling().DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: names})
	if err != nil {
		return nil, fmt.Errorf("autoscaling:DescribeAutoScalingGroups: %w", err)
	}
	groups := map[string]scalingtypes.AutoScalingGroup{}
	for _, g := range found.AutoScalingGroups {
		groups[aws.ToString(g.AutoScalingGroupName)] = g
	}
	return groups, nil
}

func groupOf(i types.Instance) string {
	for _, tag := range i.Tags {
		if aws.ToString(tag.Key) == rekindleaws.GroupTag {
			return aws.ToString(tag.Value)
		}
	}
	return ""
}

// terminate cuts the power of an instance that is shutting down.
func (t *Terminator) terminate(ctx context.Context, i instance) error {
	_, err := t.Clients.EC2().TerminateInstances(ctx, &ec2.TerminateInstancesInput{
		InstanceIds: []string{i.id}, SkipOsShutdown: aws.Bool(true), Force: aws.Bool(true)})
	if err != nil {
		return fmt.Errorf("ec2:TerminateInstances: %w", err)
	}
	return nil
}

// completeHook completes the agent's termination hook of an instance. CONTINUE leaves the operator's hooks open; ABANDON would end them.
func (t *Terminator) completeHook(ctx context.Context, i instance) error {
	_, err := t.Clients.AutoScaling().CompleteLifecycleAction(ctx, &autoscaling.CompleteLifecycleActionInput{
		AutoScalingGroupName: &i.group, LifecycleHookName: &t.Hook, InstanceId: &i.id, LifecycleActionResult: aws.String("CONTINUE")})
	if err != nil && !rekindleaws.NoActiveHook(err) {
		return fmt.Errorf("autoscaling:CompleteLifecycleAction: %w", err)
	}
	return nil
}
