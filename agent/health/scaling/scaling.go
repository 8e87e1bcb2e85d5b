// Package scaling reads an Auto Scaling group's settings and refreshes, and has its instances terminated.
package scaling

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
)

// Replacing lists the processes with which a group replaces an instance. An operator who suspends any of them wants the instances
// left alone.
// https://docs.aws.amazon.com/autoscaling/ec2/userguide/understand-how-suspending-processes-affects-other-processes.html
var Replacing = []string{"HealthCheck", "ReplaceUnhealthy", "Terminate", "Launch"}

// Suspended returns the first of the processes that a group has suspended, or "".
func Suspended(g types.AutoScalingGroup, processes ...string) string {
	for _, s := range g.SuspendedProcesses {
		if name := aws.ToString(s.ProcessName); slices.Contains(processes, name) {
			return name
		}
	}
	return ""
}

// Retains reports whether a group keeps an instance whose termination hook is abandoned.
func Retains(g types.AutoScalingGroup) bool {
	policy := g.InstanceLifecyclePolicy
	if policy == nil || policy.RetentionTriggers == nil {
		return false
	}
	return strings.EqualFold(string(policy.RetentionTriggers.TerminateHookAbandon), string(types.RetentionActionRetain))
}

// Counts reports whether an instance in this state belongs to its group's desired capacity, or is being replaced within it.
func Counts(state types.LifecycleState) bool {
	return !slices.Contains([]types.LifecycleState{
		types.LifecycleStateEnteringStandby, types.LifecycleStateStandby,
		types.LifecycleStateDetaching, types.LifecycleStateDetached,
		types.LifecycleStateTerminatingRetained,
	}, state)
}

// Terminate asks an instance's group to terminate and replace the instance now. Unlike EC2, the group obeys its hooks and its retention
// policy.
func Terminate(ctx context.Context, client *autoscaling.Client, instance string) error {
	_, err := client.TerminateInstanceInAutoScalingGroup(ctx, &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: &instance, ShouldDecrementDesiredCapacity: aws.Bool(false)})
	if err != nil {
		return fmt.Errorf("autoscaling:TerminateInstanceInAutoScalingGroup: %w", err)
	}
	return nil
}
