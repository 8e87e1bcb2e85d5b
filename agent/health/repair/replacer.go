package repair

import (
	"cmp"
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
	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"

	rekindleaws "rekindle/agent/aws"
	"rekindle/agent/controlplane/nodecontroller"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/health/scaling"
	"rekindle/agent/kube"
	"rekindle/agent/store"
	"rekindle/internal/sleep"
)

const (
	// The leading master handles up to maxDecisions replacement requests per decideEvery. Many requests at once have a common cause, and must
	// not use up the account's API rate limits.
	decideEvery  = time.Minute
	maxDecisions = 10
	// lookEvery is how often the leading master checks for new requests and silent nodes. The check sends no request.
	lookEvery = 5 * time.Second
	// maxDescribed is how many silent instances the leading master's status names.
	maxDescribed = 5
	// decideLimit bounds a decision, so its inputs are still fresh when the instance is marked.
	decideLimit = 30 * time.Second
)

// Replacer decides on the replacement of silent nodes, and of nodes that ask for it. It runs on the master that runs the Node controller.
// So minions need no IAM permission for a replacement, and cannot have another node replaced.
type Replacer struct {
	Scaling *autoscaling.Client
	Records store.Records
	Client  *kube.Client
	Logger  *slog.Logger
	// Masters returns the instances that run an etcd member, or nil if instance runs none. why says why etcd cannot spare the instance, and
	// is empty if it can.
	Masters func(ctx context.Context, instance string) (members []string, why string, err error)
	// LastSign returns an instance's newest bulletin, and whether the bulletin is recent enough to show that the instance lives.
	LastSign func(ctx context.Context, instance string) (sign bulletin.Sign, lives bool, err error)
	Silence  Silence

	silent     silentSince
	lastOutage time.Time
}

// Run handles requests and silent nodes until ctx ends. seen returns the Nodes that EC2 has confirmed, by instance ID.
func (r *Replacer) Run(ctx context.Context, seen func() map[string]*corev1.Node) {
	defer r.Silence.Warn()
	r.silent = silentSince{}
	answers, decisions := map[string]string{}, rate.NewLimiter(rate.Every(decideEvery/maxDecisions), maxDecisions)
	decided := map[string]time.Time{}

	for sleep.About(ctx, lookEvery) == nil {
		all := seen()
		r.silent.update(all, r.Silence.Gossips, time.Now())
		outage := r.outage(len(all))
		if outage != "" {
			r.lastOutage = time.Now()
		}

		due := slices.DeleteFunc(slices.Collect(maps.Keys(all)), func(id string) bool { return r.checkOf(id, all) == "" })
		maps.DeleteFunc(answers, func(id, _ string) bool { return r.checkOf(id, all) == "" })
		maps.DeleteFunc(decided, func(_ string, at time.Time) bool { return time.Since(at) >= decideEvery })

		rand.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })
		for _, id := range due {
			if decided[id].IsZero() && ctx.Err() == nil && decisions.Allow() {
				check := r.checkOf(id, all)
				decided[id], answers[id] = time.Now(), answerOf(r.Logger, r.decide(ctx, id, check, all), id, check)
				r.tell(ctx, all[id], answers[id])
			}
		}
		r.Silence.Warn(r.describeSilent(answers, outage)...)
	}
}

// checkOf returns the check for which an instance is due for replacement, or "".
func (r *Replacer) checkOf(id string, all map[string]*corev1.Node) string {
	if all[id] == nil {
		return ""
	}
	if request := nodecontroller.ReplaceRequestOf(all[id]); request != nil {
		return cmp.Or(request.Check, "unnamed")
	}
	if _, silent := r.silent[id]; silent && !time.Now().Before(r.dueAt(id)) {
		return silentCheck
	}
	return ""
}

// describeSilent says what happens to the instances that have been silent for longest.
func (r *Replacer) describeSilent(answers map[string]string, outage string) (texts []string) {
	ids := slices.SortedFunc(maps.Keys(r.silent), func(a, b string) int { return cmp.Or(r.silent[a].Compare(r.silent[b]), strings.Compare(a, b)) })
	for _, id := range ids[:min(maxDescribed, len(ids))] {
		next := cmp.Or(answers[id], "the masters decide on its replacement at "+clock(r.dueAt(id)))
		if outage != "" {
			next = "not now: " + outage
		}
		texts = append(texts, id+" has been silent since "+clock(r.silent[id])+": "+next)
	}
	return texts
}

// answerOf returns the text for the result of a decision.
func answerOf(logger *slog.Logger, err error, id, check string) string {
	if err == nil {
		return "it is marked as unhealthy, and its Auto Scaling group replaces it"
	}

	var why refusal
	switch {
	case errors.As(err, &why):
	case rekindleaws.Denied(err), errors.Is(err, store.ErrDenied):
		why = "the masters' role lacks a permission that docs/reference/permissions.md lists for health.mode; their journal says which"
	default:
		why = "the masters get no answer from the store, Auto Scaling or etcd; their journal says more"
	}
	logger.Info("health: an instance is not replaced", "instance", id, "check", check, "error", err)
	return "not now: " + string(why)
}

// tell writes the answer to a Node that has asked.
func (r *Replacer) tell(ctx context.Context, n *corev1.Node, answer string) {
	if ctx.Err() != nil || nodecontroller.ReplaceRequestOf(n) == nil || n.Annotations[nodecontroller.AnnotationReplacement] == answer {
		return
	}
	change := map[string]any{"metadata": map[string]any{"annotations": map[string]any{nodecontroller.AnnotationReplacement: answer}}}
	if err := r.Client.Patch(ctx, kube.Nodes, "", n.Name, change, ""); err != nil {
		r.Logger.Info("health: cannot write the replacement decision to the Node", "node", n.Name, "error", err)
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
	if err == nil {
		err = r.checkSigns(ctx, id, nodecontroller.ReplaceRequestOf(all[id]) == nil, masters != nil)
	}
	if err != nil {
		return err
	}
	return r.mark(ctx, id, check, masters, all)
}

// ReplaceOnlyMaster marks the only master unhealthy within the masters' budget, or returns the reason not to. It needs only the fields
// Scaling, Records and Logger.
func (r *Replacer) ReplaceOnlyMaster(ctx context.Context, id, check string) error {
	ctx, cancel := context.WithTimeout(ctx, decideLimit)
	defer cancel()
	return r.mark(ctx, id, check, []string{id}, nil)
}

// CheckGroup returns nil if an instance is in service in a group that would replace it. It needs only the field Scaling.
func (r *Replacer) CheckGroup(ctx context.Context, id string) error {
	found, err := r.Scaling.DescribeAutoScalingInstances(ctx, &autoscaling.DescribeAutoScalingInstancesInput{InstanceIds: []string{id}})
	if err != nil {
		return err
	}
	all := found.AutoScalingInstances
	if len(all) != 1 || aws.ToString(all[0].LifecycleState) != string(types.LifecycleStateInService) {
		return refusal("it is not in service in an Auto Scaling group")
	}

	_, err = r.group(ctx, aws.ToString(all[0].AutoScalingGroupName))
	return err
}

// mark marks an instance unhealthy if its pool can spare it. masters is nil unless the instance is a master.
func (r *Replacer) mark(ctx context.Context, id, check string, masters []string, all map[string]*corev1.Node) error {
	ids := slices.Compact(slices.Sorted(slices.Values(append([]string{id}, masters...))))
	found, err := r.Scaling.DescribeAutoScalingInstances(ctx, &autoscaling.DescribeAutoScalingInstancesInput{InstanceIds: ids})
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
	case strings.HasPrefix(aws.ToString(own.LifecycleState), string(types.LifecycleStateTerminating)) && !isHealthy(own):
		return nil // marked already
	case aws.ToString(own.LifecycleState) != string(types.LifecycleStateInService):
		return refusal("its Auto Scaling lifecycle state is " + aws.ToString(own.LifecycleState))
	}
	group, err := r.group(ctx, aws.ToString(own.AutoScalingGroupName))
	if err != nil {
		return err
	}
	if !isHealthy(own) {
		return r.terminateIfMaster(ctx, id, masters != nil)
	}

	p, err := r.poolOf(group, id, all)
	if masters != nil {
		p, err = pool{name: controlPlane, size: len(masters), maxUnavailable: 1, listed: masters}, nil
		for _, m := range masters {
			i, scaled := states[m]
			inService := !scaled || isHealthy(i) && aws.ToString(i.LifecycleState) == string(types.LifecycleStateInService)
			if m != id && (!inService || !r.available(m, all)) {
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
	// The group's grace period applies. The Replacer tries again later if the grace period protects the instance.
	_, err = r.Scaling.SetInstanceHealth(ctx, &autoscaling.SetInstanceHealthInput{InstanceId: &id, HealthStatus: aws.String("Unhealthy")})
	return err
}

// terminateIfMaster handles an instance that is marked as unhealthy, and still in service. The group may be waiting for a successor, while
// a master's successor waits until the old master is terminated.
func (r *Replacer) terminateIfMaster(ctx context.Context, id string, isMaster bool) error {
	if !isMaster {
		return nil
	}
	r.Logger.Warn("health: asking the group to terminate an unhealthy master that is still in service", "instance", id)
	return scaling.Terminate(ctx, r.Scaling, id)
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
	if process := scaling.Suspended(g, scaling.Replacing...); process != "" {
		return g, refusal("the Auto Scaling group " + name + " has suspended " + process)
	}
	return g, nil
}

// poolOf returns the budget of a group without masters. If most instances are unhealthy it refuses, since the cause is elsewhere.
func (r *Replacer) poolOf(g types.AutoScalingGroup, id string, all map[string]*corev1.Node) (pool, error) {
	p := pool{name: "the Auto Scaling group " + aws.ToString(g.AutoScalingGroupName), size: int(aws.ToInt32(g.DesiredCapacity))}
	_, silent := r.silent[id]
	if p.size == 1 && silent && len(r.silent) > 1 { // several groups of one may hold all replicas of a database
		return p, refusal("it is the only instance of " + p.name + ", and other Nodes are silent too, so the machine may not be the cause")
	}
	if p.size > 1 || silent { // a group of one serves nothing with a silent instance
		p.maxUnavailable = max(1, p.size/10)
	}

	unhealthy := 1
	for _, i := range g.Instances {
		if !scaling.Counts(i.LifecycleState) {
			continue
		}
		other := aws.ToString(i.InstanceId)
		p.listed = append(p.listed, other)
		if other == id {
			continue
		}
		if i.LifecycleState != types.LifecycleStateInService || aws.ToString(i.HealthStatus) != "Healthy" || !r.available(other, all) {
			p.unavailable = append(p.unavailable, other)
			unhealthy++
		} else if r.checkOf(other, all) != "" {
			unhealthy++
		}
	}
	if 2*unhealthy > p.size && p.size > 1 {
		return p, refusal("most instances of " + p.name + " are unhealthy, so the machines are not the cause")
	}
	return p, nil
}

// available reports whether a Node counts as available: it is ready, or due for its own replacement. An unknown Node does not.
func (r *Replacer) available(id string, all map[string]*corev1.Node) bool {
	return all[id] != nil && (nodecontroller.Status(all[id], nil).Ready || r.checkOf(id, all) != "")
}

// isHealthy ignores the case of the status, which AWS documents both as Healthy and as HEALTHY.
func isHealthy(i types.AutoScalingInstanceDetails) bool {
	return strings.EqualFold(aws.ToString(i.HealthStatus), "Healthy")
}
