package condemned

import (
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/health/scaling"
)

// terminating lists the lifecycle states in which a group is terminating an instance.
var terminating = []types.LifecycleState{
	types.LifecycleStateTerminating, types.LifecycleStateTerminatingWait, types.LifecycleStateTerminatingProceed,
}

// groupDecision is what a group has decided about an instance. The zero value means that the group keeps the instance.
type groupDecision struct {
	terminating bool
	hooksOpen   bool
	// keptBy says how the operator has told the group to keep instances that fail their hooks, or is "".
	keptBy string
	// blocksSuccessor is set for an unhealthy master that its group terminates only once the successor is in service. The successor in turn
	// waits until this master is terminated.
	blocksSuccessor bool

	groupDenied bool // the masters' role may not describe the group
}

// decisionOf returns a group's decision about an instance. isMember says that the instance has a member of etcd.
func decisionOf(g types.AutoScalingGroup, id string, isMember bool) (s groupDecision) {
	at := slices.IndexFunc(g.Instances, func(i types.Instance) bool { return aws.ToString(i.InstanceId) == id })
	if at < 0 {
		return s
	}

	s.terminating = isTerminating(g.Instances[at])
	s.hooksOpen = g.Instances[at].LifecycleState == types.LifecycleStateTerminatingWait
	s.blocksSuccessor = isMember && nextToEnd(g) == id
	switch {
	case scaling.Retains(g):
		s.keptBy = "has a retention policy"
	case scaling.Suspended(g, "Terminate") != "":
		s.keptBy = "has suspended Terminate"
	}
	return s
}

// nextToEnd returns an unhealthy instance that a group keeps in service until a successor has launched, or "". It returns "" while the
// group terminates another instance.
func nextToEnd(g types.AutoScalingGroup) string {
	launches := slices.ContainsFunc(g.Instances, func(i types.Instance) bool {
		return strings.HasPrefix(string(i.LifecycleState), string(types.LifecycleStatePending))
	})
	if !launches || slices.ContainsFunc(g.Instances, isTerminating) || scaling.Suspended(g, scaling.Replacing...) != "" {
		return ""
	}

	var unhealthy []string
	for _, i := range g.Instances {
		if i.LifecycleState == types.LifecycleStateInService && strings.EqualFold(aws.ToString(i.HealthStatus), "Unhealthy") {
			unhealthy = append(unhealthy, aws.ToString(i.InstanceId))
		}
	}
	if len(unhealthy) == 0 {
		return ""
	}
	return slices.Min(unhealthy) // all masters choose the same instance
}

func isTerminating(i types.Instance) bool { return slices.Contains(terminating, i.LifecycleState) }
