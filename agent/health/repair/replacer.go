package repair

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	corev1 "k8s.io/api/core/v1"

	rekindleaws "rekindle/agent/aws"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/kube"
	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

const (
	// The leading master handles up to maxDecisions replacement requests per decideEvery. Many requests at once have a common cause, and must
	// not use up the account's API rate limits.
	decideEvery  = time.Minute
	maxDecisions = 10
	// decideLimit bounds a decision, so its inputs are still fresh when the instance is marked.
	decideLimit = 30 * time.Second
)

// Replacer handles replacement requests on the master that runs the Node controller. Minions therefore need no IAM permission for it,
// and cannot have another node replaced.
type Replacer struct {
	Scaling *autoscaling.Client
	Records store.Records
	Client  *kube.Client
	Logger  *slog.Logger
	// Masters returns the instances that run an etcd member, or nil if instance is not one of them. why is empty if etcd can tolerate
	// losing it, and the reason otherwise.
	Masters func(ctx context.Context, instance string) (members []string, why string, err error)
}

// Run handles requests until ctx ends. seen returns the Nodes that EC2 has confirmed, by instance ID.
func (r *Replacer) Run(ctx context.Context, seen func() map[string]*corev1.Node) {
	for sleep.About(ctx, decideEvery) == nil {
		all := seen()
		requesters := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(id string) bool { return nodecontroller.ReplaceRequestOf(all[id]) == nil })
		rand.Shuffle(len(requesters), func(i, j int) { requesters[i], requesters[j] = requesters[j], requesters[i] })
		for _, id := range requesters[:min(maxDecisions, len(requesters))] {
			request := nodecontroller.ReplaceRequestOf(all[id])
			answer := "it is marked as unhealthy, and its Auto Scaling group replaces it"
			if err := r.decide(ctx, id, request.Check, all); err != nil {
				var why refusal
				switch {
				case errors.As(err, &why):
				case rekindleaws.Denied(err), errors.Is(err, store.ErrDenied):
					why = "the masters' role lacks a permission that docs/reference/permissions.md lists for health.mode; their journal says which"
				default:
					why = "the masters get no answer from the store, Auto Scaling or etcd; their journal says more"
				}
				answer = "not now: " + string(why)
				r.Logger.Info("health: an instance is not replaced", "instance", id, "check", request.Check, "error", err)
			}
			if ctx.Err() != nil || all[id].Annotations[nodecontroller.AnnotationReplacement] == answer {
				continue
			}
			change := map[string]any{"metadata": map[string]any{"annotations": map[string]any{nodecontroller.AnnotationReplacement: answer}}}
			if err := r.Client.Patch(ctx, kube.Nodes, "", all[id].Name, change, ""); err != nil {
				r.Logger.Info("health: cannot write the replacement decision to the Node", "node", all[id].Name, "error", err)
			}
		}
	}
}

// decide marks an instance unhealthy, or returns the reason not to.
func (r *Replacer) decide(ctx context.Context, id, check string, all map[string]*corev1.Node) error {
	ctx, cancel := context.WithTimeout(ctx, decideLimit)
	defer cancel()
	masters, why, err := r.Masters(ctx, id)
	if err == nil && why != "" {
		err = refusal(why)
	}
	if err != nil {
		return err
	}
	found, err := r.Scaling.DescribeAutoScalingInstances(ctx, &autoscaling.DescribeAutoScalingInstancesInput{InstanceIds: append([]string{id}, masters...)})
	if err != nil {
		return err
	}
	states := map[string]types.AutoScalingInstanceDetails{}
	for _, i := range found.AutoScalingInstances {
		states[aws.ToString(i.InstanceId)] = i
	}
	own, there := states[id]
	switch {
	case !there:
		return refusal("it belongs to no Auto Scaling group")
	case !isHealthy(own):
		return nil // marked already
	case aws.ToString(own.LifecycleState) != string(types.LifecycleStateInService):
		return refusal("its Auto Scaling lifecycle state is " + aws.ToString(own.LifecycleState))
	}
	group, err := r.group(ctx, aws.ToString(own.AutoScalingGroupName))
	if err != nil {
		return err
	}
	p, err := poolOf(group, id, all)
	if masters != nil {
		p, err = pool{name: "the control plane", size: len(masters), maxUnavailable: 1, listed: masters}, nil
		for _, m := range masters {
			i, scaled := states[m]
			inService := !scaled || isHealthy(i) && aws.ToString(i.LifecycleState) == string(types.LifecycleStateInService)
			if m != id && (!inService || !available(all[m])) {
				p.unavailable = append(p.unavailable, m)
			}
		}
	}
	if err == nil {
		err = p.reserveSlot(ctx, r.Records, id, check)
	}
	if err != nil {
		return err
	}
	r.Logger.Warn("health: an instance is marked as unhealthy", "instance", id, "check", check, "group", aws.ToString(group.AutoScalingGroupName))
	// The group's grace period applies. An instance that it protects is tried again later.
	_, err = r.Scaling.SetInstanceHealth(ctx, &autoscaling.SetInstanceHealthInput{InstanceId: &id, HealthStatus: aws.String("Unhealthy")})
	return err
}

// group returns the Auto Scaling group, or a refusal if it would not replace an unhealthy instance.
func (r *Replacer) group(ctx context.Context, name string) (g types.AutoScalingGroup, err error) {
	found, err := r.Scaling.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	if err != nil {
		return g, err
	}
	if len(found.AutoScalingGroups) != 1 || found.AutoScalingGroups[0].Status != nil {
		return g, refusal("the Auto Scaling group " + name + " is being deleted")
	}
	g = found.AutoScalingGroups[0]
	for _, s := range g.SuspendedProcesses {
		// Without Launch the group would terminate the instance, and start no other.
		if p := aws.ToString(s.ProcessName); p == "Launch" || p == "Terminate" || p == "ReplaceUnhealthy" {
			return g, refusal("the Auto Scaling group " + name + " has suspended " + p)
		}
	}
	return g, nil
}

// poolOf returns the budget of a group without masters. If most instances are unhealthy it refuses, since the cause is elsewhere.
func poolOf(g types.AutoScalingGroup, id string, all map[string]*corev1.Node) (pool, error) {
	p := pool{name: "the Auto Scaling group " + aws.ToString(g.AutoScalingGroupName), size: int(aws.ToInt32(g.DesiredCapacity))}
	if p.size > 1 {
		p.maxUnavailable = max(1, p.size/10)
	}
	unhealthy := 1
	for _, i := range g.Instances {
		other := aws.ToString(i.InstanceId)
		p.listed = append(p.listed, other)
		if other == id {
			continue
		}
		if i.LifecycleState != types.LifecycleStateInService || aws.ToString(i.HealthStatus) != "Healthy" || !available(all[other]) {
			p.unavailable = append(p.unavailable, other)
			unhealthy++
		} else if nodecontroller.ReplaceRequestOf(all[other]) != nil {
			unhealthy++
		}
	}
	if 2*unhealthy > p.size && p.size > 1 {
		return p, refusal("most instances of " + p.name + " are unhealthy, so the machines are not the cause")
	}
	return p, nil
}

// available reports whether a Node counts as available: it is ready, or has requested its own replacement. An unknown Node does not.
func available(n *corev1.Node) bool {
	return n != nil && (nodecontroller.Status(n, nil).Ready || nodecontroller.ReplaceRequestOf(n) != nil)
}

// isHealthy ignores the case of the status, which AWS documents both as Healthy and as HEALTHY.
func isHealthy(i types.AutoScalingInstanceDetails) bool {
	return strings.EqualFold(aws.ToString(i.HealthStatus), "Healthy")
}
