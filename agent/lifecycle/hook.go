package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	rekindleaws "rekindle/agent/aws"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/status/progress"
	"rekindle/internal/latest"
	"rekindle/internal/sleep"
)

const (
	// heartbeat is the interval between lifecycle heartbeats. The hook's timeout must be longer; the AWS default is an hour.
	heartbeat = time.Minute
	// heartbeatRetry is the pause after a termination hook's heartbeat has failed.
	heartbeatRetry = 15 * time.Second
	// The pauses between attempts to complete a hook.
	firstPause = time.Second
	lastPause  = time.Minute
	// closedPause is the longest pause while a hook has not opened. It adds to a launch or a termination; less sends more requests.
	closedPause = 20 * time.Second

	// A hook opens some time after the instance metadata announces the transition, and Auto Scaling refuses a result until then. A launch
	// hook takes seconds. A termination hook opens after the group's load balancers have deregistered the instance, in an hour at most.
	launchOpensWithin      = 5 * time.Minute
	terminationOpensWithin = 70 * time.Minute

	// Nodes that boot together spread their calls to requestRate per second, but wait at most maxStagger. A higher rate risks throttling,
	// and a longer wait lets short hooks time out. Auto Scaling does not publish its rate limit; EC2 allows 20 requests per second.
	requestRate = 15
	maxStagger  = 5 * time.Minute
	// cohortAge is the maximum age of a node that counts as booting together with this one.
	cohortAge = 10 * time.Minute
)

// hook is a lifecycle hook. The group keeps the instance waiting until the hook is completed.
type hook struct {
	client          *autoscaling.Client
	name, group, id string // id is the instance ID
	logger          *slog.Logger
	others          *latest.Value[[]peer.Status] // nil if the other nodes are unknown

	opensWithin time.Duration              // how long complete waits for the hook to open; zero: it tries once
	due         func(context.Context) bool // reports whether the result still applies; nil: it always does
}

// hookOf returns the named hook, or nil if name is empty.
func hookOf(b *node.Base, cloud node.Cloud, name string) *hook {
	if name == "" {
		return nil
	}
	return &hook{client: cloud.Clients.AutoScaling(), name: name, group: cloud.Tags[rekindleaws.GroupTag], id: cloud.Instance.ID, logger: b.Logger,
		others: b.Others}
}

// stagger returns the time that all nodes booting together need to make one call each at requestRate.
func (h *hook) stagger() time.Duration {
	if h.others == nil {
		return 0
	}
	all, _, _ := h.others.Get()
	count := 0
	for _, p := range all {
		if p.IsLive() && time.Since(p.PodsSince) < cohortAge {
			count++
		}
	}
	return min(time.Duration(count)*time.Second/requestRate, maxStagger)
}

// The results that a hook can be completed with.
const (
	resultContinue = "CONTINUE"
	resultAbandon  = "ABANDON" // while it launches: the group terminates it, and launches another one
)

// sendHeartbeats keeps the hook from timing out until ctx ends. It skips heartbeats while wanted returns false.
func (h *hook) sendHeartbeats(ctx context.Context, wanted func() bool) {
	for sleep.About(ctx, heartbeat) == nil && sleep.About(ctx, h.stagger()) == nil {
		if wanted() {
			_ = h.beat(ctx) // the next one follows in time
		}
	}
}

// holdOpen is sendHeartbeats for a termination hook, which is short: it does not stagger, and repeats a heartbeat that is lost.
func (h *hook) holdOpen(ctx context.Context, atOnce bool, wanted func() bool) {
	pause := heartbeat
	if atOnce {
		pause = 0
	}
	for sleep.About(ctx, pause) == nil {
		pause = heartbeat
		if !wanted() {
			continue
		}
		if err := h.beat(ctx); err != nil && !rekindleaws.NoActiveHook(err) {
			pause = heartbeatRetry
		}
	}
}

// beat sends one heartbeat.
func (h *hook) beat(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, heartbeat/2)
	defer cancel()
	group, err := h.groupName(limited)
	if err == nil {
		_, err = h.client.RecordLifecycleActionHeartbeat(limited, &autoscaling.RecordLifecycleActionHeartbeatInput{
			AutoScalingGroupName: &group, LifecycleHookName: &h.name, InstanceId: &h.id})
	}
	if err != nil && ctx.Err() == nil {
		h.logger.Info("lifecycle hook: heartbeat", "hook", h.name, "error", err)
	}
	return err
}

// complete completes the hook with the given result. It keeps retrying, because the group would otherwise terminate a healthy instance
// when the hook times out.
func (h *hook) complete(ctx context.Context, result string) {
	wait := progress.WaitingOn(ctx, "lifecycle hook "+h.name, "Auto Scaling to accept the hook's result")
	defer wait.Done()
	opensBy := time.Now().Add(h.opensWithin)
	for n := 0; h.due == nil || h.due(ctx); n++ {
		group, err := h.groupName(ctx)
		if err == nil {
			_, err = h.client.CompleteLifecycleAction(ctx, &autoscaling.CompleteLifecycleActionInput{
				AutoScalingGroupName: &group, LifecycleHookName: &h.name, InstanceId: &h.id, LifecycleActionResult: &result})
		}
		if err == nil {
			h.logger.Info("lifecycle hook completed", "hook", h.name, "group", group, "result", result)
			return
		}
		if rekindleaws.NoActiveHook(err) && time.Now().Before(opensBy) {
			wait.Update("the hook has not opened yet: " + err.Error())
			if sleep.About(ctx, sleep.Backoff(n, firstPause, closedPause)) != nil {
				return
			}
			continue
		}
		if rekindleaws.NoActiveHook(err) || errors.Is(err, errNoGroup) {
			h.logger.Info("no lifecycle hook with this name is pending for this instance; if the group shows it as waiting, correct `lifecycle` in the configuration",
				"hook", h.name, "error", err)
			return
		}
		wait.Update(err.Error())
		h.logger.Warn("the lifecycle hook is not completed yet; if access is denied, allow autoscaling:CompleteLifecycleAction to the instance's role",
			"hook", h.name, "error", err)
		if sleep.About(ctx, sleep.Backoff(n, firstPause, lastPause)) != nil {
			return
		}
	}
}

var errNoGroup = errors.New("the instance belongs to no Auto Scaling group")

// groupName returns the group's name, from the instance's tag if known and otherwise from Auto Scaling.
func (h *hook) groupName(ctx context.Context) (string, error) {
	if h.group != "" {
		return h.group, nil
	}
	found, err := h.client.DescribeAutoScalingInstances(ctx, &autoscaling.DescribeAutoScalingInstancesInput{InstanceIds: []string{h.id}})
	if err != nil {
		return "", err
	}
	if len(found.AutoScalingInstances) == 0 {
		return "", errNoGroup
	}
	return aws.ToString(found.AutoScalingInstances[0].AutoScalingGroupName), nil
}
