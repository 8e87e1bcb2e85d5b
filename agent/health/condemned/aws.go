package condemned

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scaling "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	rekindleaws "rekindle/agent/aws"
)

// terminating lists the lifecycle states from which no instance returns. A group keeps one in Terminating:Retained for its operator.
var terminating = []scaling.LifecycleState{
	scaling.LifecycleStateTerminating, scaling.LifecycleStateTerminatingWait, scaling.LifecycleStateTerminatingProceed,
}

// instance is what AWS says about one that is condemned, or may be.
type instance struct {
	id, group string
	address   netip.Addr
	state     rekindleaws.InstanceState
	certain   bool // false if the policy does not allow asking its group
}

// condemned returns those of the instances that are condemned, or may be.
func (e *Ender) condemned(ctx context.Context, ids []string) (all []instance, err error) {
	found, _, err := rekindleaws.Instances(ctx, e.Clients.DescribeInstancesLimited, ids)
	if err != nil {
		return nil, err
	}

	var grouped []string
	for _, id := range ids {
		i, there := found[id]
		if !there || rekindleaws.StateOf(i).Gone() {
			continue
		}
		address, _ := netip.ParseAddr(aws.ToString(i.PrivateIpAddress)) // one that shuts down may have lost it
		one := instance{id: id, group: groupOf(i), address: address, state: rekindleaws.StateOf(i)}
		one.certain = one.state == rekindleaws.ShuttingDown
		if one.certain || one.group != "" {
			all = append(all, one)
		}
		if !one.certain && one.group != "" {
			grouped = append(grouped, id)
		}
	}
	if len(grouped) == 0 {
		return all, nil
	}

	members, err := e.Clients.AutoScaling().DescribeAutoScalingInstances(ctx, &autoscaling.DescribeAutoScalingInstancesInput{InstanceIds: grouped})
	if rekindleaws.Denied(err) {
		return all, nil
	}
	if err == nil {
		for n, one := range all {
			all[n].certain = one.certain || slices.ContainsFunc(members.AutoScalingInstances, one.isTerminating)
		}
	}
	return slices.DeleteFunc(all, func(i instance) bool { return !i.certain }), err
}

func (i instance) isTerminating(member scaling.AutoScalingInstanceDetails) bool {
	return aws.ToString(member.InstanceId) == i.id && slices.Contains(terminating, scaling.LifecycleState(aws.ToString(member.LifecycleState)))
}

func groupOf(i types.Instance) string {
	for _, tag := range i.Tags {
		if aws.ToString(tag.Key) == rekindleaws.GroupTag {
			return aws.ToString(tag.Value)
		}
	}
	return ""
}

// terminate cuts an instance's power.
func (e *Ender) terminate(ctx context.Context, i instance) error {
	_, err := e.Clients.EC2().TerminateInstances(ctx, &ec2.TerminateInstancesInput{
		InstanceIds: []string{i.id}, SkipOsShutdown: aws.Bool(true), Force: aws.Bool(true)})
	if err != nil {
		return fmt.Errorf("ec2:TerminateInstances: %w", err)
	}
	return nil
}

// completeHook completes an instance's termination hook, and reports whether it was open. That does nothing to an instance in service.
func (e *Ender) completeHook(ctx context.Context, i instance) (wasOpen bool, err error) {
	if e.Hook == "" || i.group == "" {
		return false, nil
	}

	_, err = e.Clients.AutoScaling().CompleteLifecycleAction(ctx, &autoscaling.CompleteLifecycleActionInput{
		AutoScalingGroupName: &i.group, LifecycleHookName: &e.Hook, InstanceId: &i.id, LifecycleActionResult: aws.String("CONTINUE")})
	if rekindleaws.NoActiveHook(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("autoscaling:CompleteLifecycleAction: %w", err)
	}
	return true, nil
}
