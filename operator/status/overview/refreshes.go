package overview

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/aws"
	"rekindle/agent/facts"
	"rekindle/agent/health/scaling"
	"rekindle/internal/human"
)

// refreshesAtOnce limits the concurrent requests for refreshes. With more, Auto Scaling throttles a cluster that has many pools.
const refreshesAtOnce = 8

// Refresh is a group that replaces its instances, has stopped doing so, or tries an AMI.
type Refresh struct {
	Group   string    `json:"group"`             // the Auto Scaling group
	State   string    `json:"state"`             // `trial`, `in progress`, `failed` or `cancelled`
	Since   time.Time `json:"since,omitzero"`    // when it began, or when it stopped
	Left    int       `json:"left"`              // how many instances it has yet to replace
	Pending []string  `json:"pending,omitempty"` // the new instances that are not in service yet
	Why     string    `json:"why,omitempty"`     // what it waits for, or why it has stopped
}

// The states of a Refresh.
const (
	RefreshTrial      = "trial"
	RefreshInProgress = "in progress"
	RefreshFailed     = "failed"
	RefreshCancelled  = "cancelled"
)

// GroupRefresh is a group with its last instance refresh.
type GroupRefresh struct {
	types.AutoScalingGroup
	Last types.InstanceRefresh
}

// queryRefreshes reads the last refresh of each of a cluster's groups.
func (r *reader) queryRefreshes(ctx context.Context, clients *aws.Clients, cluster string) error {
	out, err := clients.AutoScaling().DescribeAutoScalingGroups(ctx, scaling.OfCluster(cluster))
	if err != nil {
		return fmt.Errorf("the groups' refreshes are unknown: autoscaling:DescribeAutoScalingGroups: %w", err)
	}

	all := make([]GroupRefresh, len(out.AutoScalingGroups))
	var asking errgroup.Group
	asking.SetLimit(refreshesAtOnce)
	for i, g := range out.AutoScalingGroups {
		all[i].AutoScalingGroup = g
		asking.Go(func() (err error) {
			all[i].Last, err = scaling.LastRefresh(ctx, clients.AutoScaling(), g)
			return err
		})
	}

	err = asking.Wait()
	r.keep(nil, func() { r.Refreshes = all })
	if err != nil {
		return fmt.Errorf("the groups' refreshes are unknown: %w", err)
	}
	return nil
}

// addRefreshes lists the groups that are changing or have stopped halfway. It needs the masters and the troubles.
func (o *Overview) addRefreshes(r Records) {
	var pools []string
	for _, g := range r.Refreshes {
		if scaling.UnderWay(g.Last.Status) && !g.hasMasters() {
			pools = append(pools, awssdk.ToString(g.AutoScalingGroupName))
		}
	}

	for _, g := range r.Refreshes {
		now := g.describe()
		if now.State == "" {
			continue
		}
		if len(now.Pending) > 0 && (now.State == RefreshTrial || now.State == RefreshInProgress) {
			now.Why = o.awaited(now.Pending[0], g.hasMasters(), pools)
		}
		if now.State == RefreshFailed {
			o.problem("the refresh of %s has failed, and its new instances still get the new template: set that back (docs/guides/ami.md)", now.Group)
		}
		o.Refreshes = append(o.Refreshes, now)
	}
}

func (g GroupRefresh) hasMasters() bool {
	return scaling.Tag(g.AutoScalingGroup, facts.TagRole) == "master"
}

// describe returns a group's state. The state is empty if there is nothing to tell.
func (g GroupRefresh) describe() Refresh {
	last := g.Last
	now := Refresh{Group: awssdk.ToString(g.AutoScalingGroupName), Since: awssdk.ToTime(cmp.Or(last.EndTime, last.StartTime)),
		Left: int(awssdk.ToInt32(last.InstancesToUpdate)), Why: awssdk.ToString(last.StatusReason)}
	for _, i := range g.Instances {
		if strings.HasPrefix(string(i.LifecycleState), string(types.LifecycleStatePending)) {
			now.Pending = append(now.Pending, awssdk.ToString(i.InstanceId))
		}
	}

	switch {
	case scaling.Tag(g.AutoScalingGroup, facts.TagTrial) != "" && awssdk.ToInt32(g.DesiredCapacity) > 0:
		now.State, now.Why = RefreshTrial, "has passed"
		if !slices.ContainsFunc(g.Instances, func(i types.Instance) bool { return i.LifecycleState == types.LifecycleStateInService }) {
			now.Why = "waits for its group to launch an instance: read the group's activities"
		}
	case scaling.UnderWay(last.Status):
		now.State = RefreshInProgress
	case !g.hasOutdated(): // the instances were replaced by other means
	case last.Status == types.InstanceRefreshStatusFailed:
		now.State = RefreshFailed
	case last.Status == types.InstanceRefreshStatusCancelled:
		now.State = RefreshCancelled
	}
	return now
}

// hasOutdated reports whether an instance has another version of the launch template than its group.
func (g GroupRefresh) hasOutdated() bool {
	wanted := g.LaunchTemplate
	if policy := g.MixedInstancesPolicy; policy != nil && policy.LaunchTemplate != nil {
		wanted = policy.LaunchTemplate.LaunchTemplateSpecification
	}
	version := func(t *types.LaunchTemplateSpecification) string {
		return awssdk.ToString(cmp.Or(t, new(types.LaunchTemplateSpecification)).Version)
	}
	return slices.ContainsFunc(g.Instances, func(i types.Instance) bool { return version(i.LaunchTemplate) != version(wanted) })
}

// awaited says why a new instance is not in service yet.
func (o *Overview) awaited(instance string, isMaster bool, pools []string) string {
	nodes := slices.Concat(o.Masters, o.Troubles)
	at := slices.IndexFunc(nodes, func(n Node) bool { return n.Instance == instance })
	switch {
	case at >= 0 && nodes[at].Message != "":
		return fmt.Sprintf("waits for %s, which is %s: %s", instance, nodes[at].State, nodes[at].Message)
	case at >= 0:
		return "waits for " + instance + " to pass its soak"
	case isMaster && len(pools) > 0:
		return instance + " waits for the refresh of " + strings.Join(pools, ", ")
	}
	return "waits for " + instance + ", which reports no trouble; if that lasts for ten minutes, read its console output"
}

func (p sections) refreshes(all []Refresh) (lines []string) {
	for _, r := range all {
		what := "trial of an AMI"
		if r.State != RefreshTrial {
			what = human.List("refresh "+r.State, p.ago(r.Since), human.Count(r.Left, "instance", "instances")+" left")
		}
		lines = append(lines, human.Join(": ", r.Group, what, r.Why))
	}
	return lines
}
