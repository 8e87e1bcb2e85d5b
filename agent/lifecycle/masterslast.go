package lifecycle

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	rekindleaws "rekindle/agent/aws"
	"rekindle/agent/facts"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/health/scaling"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/status/progress"
	"rekindle/internal/sleep"
)

// poolsWithin is how long a new master waits for the pools. AWS fails a refresh after an hour without progress.
const poolsWithin = 45 * time.Minute

// MayWaitForPools reports whether this instance is spare, and the first of its group with its AMI. An old master's API server must be
// healthy too: without one no pool gets on, and this master may be the remedy.
func (l *Launch) MayWaitForPools(ctx context.Context, cloud node.Cloud) bool {
	old := predecessors(l.group(ctx, cloud), cloud.Instance.ID)
	hasImage := func(i types.Instance) bool { return aws.ToString(i.ImageId) == cloud.Instance.ImageID }
	serves := func(i types.Instance) bool {
		ctx, cancel := context.WithTimeout(ctx, groupTimeout)
		defer cancel()
		now := time.Now()
		sign, err := bulletin.LastSign(ctx, cloud.Records, aws.ToString(i.InstanceId), now)
		return err == nil && sign.Holds(now) && sign.API == peer.Healthy
	}
	return !slices.ContainsFunc(old, hasImage) && slices.ContainsFunc(old, serves)
}

// AwaitPools lets a new AMI reach the masters last. It returns when the cluster's other groups have ended their refreshes, when this
// master is needed, or after poolsWithin in all. It abandons the launch if the masters' refresh is cancelled, because that waits for it.
func (l *Launch) AwaitPools(ctx context.Context, cloud node.Cloud, launchHook string) {
	if l.poolsUntil.IsZero() {
		l.poolsUntil = time.Now().Add(poolsWithin)
	}
	ctx, cancel := context.WithDeadline(ctx, l.poolsUntil)
	defer cancel()
	wait := progress.WaitingOn(ctx, bulletin.PoolsFirst, "the other groups to get the new AMI first")
	defer wait.Done()

	for l.MayWaitForPools(ctx, cloud) {
		own, pools, err := refreshes(ctx, cloud)
		if err != nil {
			l.Logger.Warn("the groups' refreshes are unknown, so this master may not go last: give it the policy that `rekindle iam` prints", "error", err)
		}
		switch {
		case own == types.InstanceRefreshStatusCancelling:
			hookOf(l.Base, cloud, launchHook).complete(ctx, resultAbandon)
		case len(pools) == 0:
			return
		}

		wait.Update("the refresh of " + strings.Join(pools, ", "))
		if sleep.About(ctx, 2*groupInterval) != nil {
			return
		}
	}
}

// refreshes returns the state of the refresh of this node's group, and the groups of other roles with a refresh under way.
func refreshes(ctx context.Context, cloud node.Cloud) (own types.InstanceRefreshStatus, pools []string, err error) {
	cluster := cloud.Tags[facts.TagCluster]
	if cluster == "" {
		return "", nil, nil
	}
	groups, err := describeGroups(ctx, cloud, scaling.OfCluster(cluster))

	for _, g := range groups {
		limited, cancel := context.WithTimeout(ctx, groupTimeout)
		last, err := scaling.LastRefresh(limited, cloud.Clients.AutoScaling(), g)
		cancel()

		switch name := aws.ToString(g.AutoScalingGroupName); {
		case err != nil:
			return own, pools, err
		case name == cloud.Tags[rekindleaws.GroupTag]:
			own = last.Status
		case scaling.UnderWay(last.Status) && scaling.Tag(g, facts.TagRole) != cloud.Tags[facts.TagRole]:
			pools = append(pools, name)
		}
	}
	return own, pools, err
}
