package scaling

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/facts"
)

// OfCluster returns the request for a cluster's groups. One answer has at most 100.
func OfCluster(cluster string) *autoscaling.DescribeAutoScalingGroupsInput {
	filter := types.Filter{Name: new("tag:" + facts.TagCluster), Values: []string{cluster}}
	return &autoscaling.DescribeAutoScalingGroupsInput{Filters: []types.Filter{filter}, MaxRecords: new(int32(100))}
}

// Tag returns the value of a group's tag, or "".
func Tag(g types.AutoScalingGroup, key string) string {
	at := slices.IndexFunc(g.Tags, func(t types.TagDescription) bool { return aws.ToString(t.Key) == key })
	if at < 0 {
		return ""
	}
	return aws.ToString(g.Tags[at].Value)
}

// LastRefresh returns a group's newest instance refresh, or the zero value if it has had none for six weeks.
func LastRefresh(ctx context.Context, client *autoscaling.Client, g types.AutoScalingGroup) (last types.InstanceRefresh, err error) {
	out, err := client.DescribeInstanceRefreshes(ctx, &autoscaling.DescribeInstanceRefreshesInput{
		AutoScalingGroupName: g.AutoScalingGroupName, MaxRecords: new(int32(1))})
	if err != nil {
		return last, fmt.Errorf("autoscaling:DescribeInstanceRefreshes: %w", err)
	}
	if len(out.InstanceRefreshes) > 0 {
		last = out.InstanceRefreshes[0]
	}
	return last, nil
}

// UnderWay reports whether a refresh in this state has instances left to replace or to observe.
func UnderWay(state types.InstanceRefreshStatus) bool {
	return slices.Contains([]types.InstanceRefreshStatus{
		types.InstanceRefreshStatusPending, types.InstanceRefreshStatusInProgress, types.InstanceRefreshStatusBaking,
	}, state)
}
