package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	rekindleaws "rekindle/agent/aws"
	"rekindle/agent/health/scaling"
	"rekindle/agent/node"
	"rekindle/internal/pace"
)

// groupTimeout bounds one request about a group. A master that restores the cluster waits for one, if Auto Scaling is down.
const groupTimeout = 3 * time.Second

// groupInterval is how often a new master reads its group. More delays the master after the group has changed.
var groupInterval = pace.Scaled(10 * time.Second)

// ownGroup is what a new master last heard of its Auto Scaling group.
type ownGroup struct {
	mu    sync.Mutex
	asked time.Time
	last  types.AutoScalingGroup
}

// group returns this instance's group. After a failure it returns the last answer, or else a group without instances.
func (l *Launch) group(ctx context.Context, cloud node.Cloud) types.AutoScalingGroup {
	l.own.mu.Lock()
	defer l.own.mu.Unlock()
	name := cloud.Tags[rekindleaws.GroupTag]
	if name == "" || time.Since(l.own.asked) < groupInterval {
		return l.own.last
	}

	l.own.asked = time.Now()
	found, err := describeGroups(ctx, cloud, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	if err != nil {
		l.Logger.Info("it is unknown whether this master replaces one that still serves", "error", err)
	}
	if len(found) > 0 {
		l.own.last = found[0]
	}
	return l.own.last
}

func describeGroups(ctx context.Context, cloud node.Cloud, which *autoscaling.DescribeAutoScalingGroupsInput) ([]types.AutoScalingGroup, error) {
	ctx, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	out, err := cloud.Clients.AutoScaling().DescribeAutoScalingGroups(ctx, which)
	if err != nil {
		return nil, fmt.Errorf("autoscaling:DescribeAutoScalingGroups: %w", err)
	}
	return out.AutoScalingGroups, nil
}

// predecessors returns the instances that serve beside a spare one: the group has enough without it, as in a refresh. It returns nil if
// the group needs the instance.
func predecessors(g types.AutoScalingGroup, self string) []types.Instance {
	serving := slices.DeleteFunc(slices.Clone(g.Instances), func(i types.Instance) bool {
		healthy := strings.EqualFold(aws.ToString(i.HealthStatus), "Healthy")
		return aws.ToString(i.InstanceId) == self || i.LifecycleState != types.LifecycleStateInService || !healthy
	})
	if len(serving) == 0 || len(serving) < int(aws.ToInt32(g.DesiredCapacity)) {
		return nil
	}
	return serving
}

// Succeeds reports whether this instance takes the place of another in a group of one.
func (l *Launch) Succeeds(ctx context.Context, cloud node.Cloud, other string) bool {
	g := l.group(ctx, cloud)
	return aws.ToInt32(g.DesiredCapacity) == 1 && slices.ContainsFunc(g.Instances, func(i types.Instance) bool {
		return aws.ToString(i.InstanceId) == other && scaling.Counts(i.LifecycleState)
	})
}
