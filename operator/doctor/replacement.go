package doctor

import (
	"context"
	"fmt"
	"slices"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scaling "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/aws"
)

// launchFirstSetting is the account setting that makes groups without a maintenance policy launch before they terminate.
const launchFirstSetting = "launchBeforeTerminate"

// checkReplacement checks that no group of masters waits for a successor before it terminates an unhealthy master. That successor
// waits for the master's end.
func checkReplacement(ctx context.Context, clients *aws.Clients, pools []pool) (problems []Finding) {
	for _, p := range pools {
		if p.group == "" || !p.isMaster() {
			continue
		}
		found, err := clients.AutoScaling().DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{
			AutoScalingGroupNames: []string{p.group}})
		if err != nil {
			return cannotAsk("autoscaling:DescribeAutoScalingGroups", err)
		}
		for _, group := range found.AutoScalingGroups {
			problems = append(problems, checkMaintenance(ctx, clients, group)...)
		}
	}
	return orPassed(problems, "no group waits for a successor before it terminates an unhealthy master")
}

func checkMaintenance(ctx context.Context, clients *aws.Clients, group scaling.AutoScalingGroup) []Finding {
	name, size := sdk.ToString(group.AutoScalingGroupName), max(1, sdk.ToInt32(group.DesiredCapacity))
	allButOne := 100 * (size - 1) / size
	remedy := fmt.Sprintf("update the Terraform module and apply, or run `aws autoscaling update-auto-scaling-group "+
		"--auto-scaling-group-name '%s' --instance-maintenance-policy MinHealthyPercentage=%d,MaxHealthyPercentage=100`", name, allButOne)
	const waits = "so an unhealthy master and its successor wait for each other"

	// A policy that was cleared has -1.
	if policy := group.InstanceMaintenancePolicy; policy != nil && sdk.ToInt32(policy.MaxHealthyPercentage) > 0 {
		if sdk.ToInt32(policy.MinHealthyPercentage) <= allButOne {
			return nil
		}
		return problem(Warning, remedy, "the maintenance policy of %s launches before it terminates, %s", name, waits)
	}

	found, err := clients.AutoScaling().DescribeAccountSettings(ctx, &autoscaling.DescribeAccountSettingsInput{Name: new(launchFirstSetting)})
	if err != nil {
		return problem(Warning, remedy, "%s has no maintenance policy, and autoscaling:DescribeAccountSettings does not tell "+
			"whether the account has enabled %s", name, launchFirstSetting)
	}
	if slices.ContainsFunc(found.Settings, func(s scaling.AccountSetting) bool { return sdk.ToString(s.Value) == "enabled" }) {
		return problem(Warning, remedy, "%s has no maintenance policy and the account has enabled %s, %s", name, launchFirstSetting, waits)
	}
	return nil
}
