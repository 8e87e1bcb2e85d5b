package doctor

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scaling "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/aws"
	"rekindle/internal/human"
)

// recentLaunch is how long a failed launch counts in a group that has its size. A refresh launches beyond the size.
const recentLaunch = time.Hour

// launchRemedies has what to do about the words of a failed activity. The first match counts.
var launchRemedies = []struct{ words, remedy string }{
	{"vcpu", "raise the quota of vCPUs in Service Quotas, or use fewer or smaller instances"},
	{"max spot instance count", "raise the quota of spot vCPUs in Service Quotas"},
	{"kms", diskKeyRemedy},
	{"client error on launch", diskKeyRemedy},
	{"lifecycle action", "the node did not become ready: see `rekindle status STORE`, or `aws ec2 get-console-output --latest`"},
	{"capacity", "give the group more instance types or zones"},
	{"", "see all of them with `aws autoscaling describe-scaling-activities`"},
}

// checkLaunches finds the cluster's groups by their tags, so it also sees one that has no instance.
func checkLaunches(ctx context.Context, clients *aws.Clients, cluster string) (problems []Finding) {
	groups, err := readGroups(ctx, clients, cluster)
	if err != nil {
		return notChecked("autoscaling:DescribeAutoScalingGroups", err)
	}

	for _, group := range groups {
		request := &autoscaling.DescribeScalingActivitiesInput{AutoScalingGroupName: group.AutoScalingGroupName}
		found, err := clients.AutoScaling().DescribeScalingActivities(ctx, request)
		if err != nil {
			return append(problems, notChecked("autoscaling:DescribeScalingActivities", err)...)
		}
		problems = append(problems, judgeLaunches(group, found.Activities, time.Now())...)
	}
	return orPassed(problems, "no instance is missing in %s", human.Count(len(groups), "group", "groups"))
}

func readGroups(ctx context.Context, clients *aws.Clients, cluster string) (all []scaling.AutoScalingGroup, err error) {
	for _, tagged := range clusterFilters(cluster) {
		request := &autoscaling.DescribeAutoScalingGroupsInput{Filters: []scaling.Filter{{Name: tagged.Name, Values: tagged.Values}}}
		for more := true; more; more = sdk.ToString(request.NextToken) != "" {
			page, err := clients.AutoScaling().DescribeAutoScalingGroups(ctx, request)
			if err != nil {
				return nil, err
			}
			all, request.NextToken = append(all, page.AutoScalingGroups...), page.NextToken
		}
	}

	slices.SortFunc(all, func(a, b scaling.AutoScalingGroup) int { return strings.Compare(nameOf(a), nameOf(b)) })
	return slices.CompactFunc(all, func(a, b scaling.AutoScalingGroup) bool { return nameOf(a) == nameOf(b) }), nil
}

func nameOf(group scaling.AutoScalingGroup) string { return sdk.ToString(group.AutoScalingGroupName) }

// judgeLaunches takes a group's activities with the newest first.
func judgeLaunches(group scaling.AutoScalingGroup, activities []scaling.Activity, now time.Time) []Finding {
	has, wants := capacityOf(group), int(sdk.ToInt32(group.DesiredCapacity))
	short, severity := has < wants, Warning
	if has == 0 {
		severity = Failed
	}

	for _, a := range activities {
		if !strings.HasPrefix(sdk.ToString(a.Description), "Launching") {
			continue
		}
		failed := a.StatusCode == scaling.ScalingActivityStatusCodeFailed || a.StatusCode == scaling.ScalingActivityStatusCodeCancelled
		recent := now.Sub(sdk.ToTime(a.StartTime)) < recentLaunch
		why := sdk.ToString(a.StatusMessage)

		switch {
		case failed && short:
			return problem(severity, launchRemedy(why), "%s has %d of %d instances, and a launch failed: %s", nameOf(group), has, wants, why)
		case failed && recent:
			return problem(Warning, launchRemedy(why), "the last launch of %s failed: %s", nameOf(group), why)
		}
		if a.StatusCode == scaling.ScalingActivityStatusCodeSuccessful {
			break
		}
	}

	if short {
		return problem(Warning, "wait a minute, and check that the group's process Launch is not suspended",
			"%s has %d of %d instances", nameOf(group), has, wants)
	}
	return nil
}

// capacityOf counts a group's instances by their weights.
func capacityOf(group scaling.AutoScalingGroup) (capacity int) {
	for _, i := range group.Instances {
		weight, _ := strconv.Atoi(sdk.ToString(i.WeightedCapacity)) // most groups have no weights
		capacity += max(weight, 1)
	}
	return capacity
}

func launchRemedy(why string) string {
	for _, known := range launchRemedies {
		if strings.Contains(strings.ToLower(why), known.words) {
			return known.remedy
		}
	}
	return ""
}
