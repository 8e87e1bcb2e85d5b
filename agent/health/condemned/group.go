package condemned

import (
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"rekindle/agent/health/scaling"
)

// terminating lists the lifecycle states in which a group is ending an instance.
var terminating = []types.LifecycleState{
	types.LifecycleStateTerminating, types.LifecycleStateTerminatingWait, types.LifecycleStateTerminatingProceed,
}

// standing is what an instance's group has decided about it. The zero value is an instance that the group keeps.
type standing struct {
	terminating bool
	hooksOpen   bool
	// keptBy says how the operator has told the group to keep instances that fail their hooks, or is "".
	keptBy string
	// blocksSuccessor is set for an unhealthy master whose group ends it only once its successor is in service. That successor waits
	// for the end of this master.
	blocksSuccessor bool

	unasked bool // the masters' role may not describe the group
}

// standingIn returns an instance's standing in its group. isMember says that the instance has a member of etcd.
func standingIn(g types.AutoScalingGroup, id string, isMember bool) (s standing) {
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

// nextToEnd returns one unhealthy instance that a group keeps in service until a successor has launched, or "". It names none while
// another instance ends.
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
	return slices.Min(unhealthy) // all masters choose the same
}

func isTerminating(i types.Instance) bool { return slices.Contains(terminating, i.LifecycleState) }
