package condemned

import (
	"context"
	"errors"
	"strings"

	"rekindle/agent/aws"
	"rekindle/agent/health/bulletin"
	"rekindle/agent/health/proof"
	"rekindle/agent/health/scaling"
)

// end takes the next step towards the termination of a dead instance, and describes the outcome. sign is the instance's last bulletin.
func (t *Terminator) end(ctx context.Context, i instance, who suspect, sign bulletin.Sign) string {
	completes := i.hooksOpen && i.keptBy == "" && t.Hook != ""
	is := i.id + " is condemned and silent"

	switch {
	case i.state == aws.ShuttingDown:
		err := t.terminate(ctx, i)
		if completes {
			err = errors.Join(err, t.completeHook(ctx, i))
		}
		return t.outcome(i, "has terminated it without a shutdown", err)
	case i.groupDenied:
		return i.id + " is silent, and the masters' role lacks autoscaling:DescribeAutoScalingGroups: its hook has to time out"
	case i.blocksSuccessor:
		if err := proof.Reported(sign.Bulletin, who.alone); err != nil {
			return is + ", and its successor waits for its termination, but " + err.Error()
		}
		return t.outcome(i, "has asked its group to terminate it", scaling.Terminate(ctx, t.Clients.AutoScaling(), i.id))
	case i.keptBy != "":
		return is + ", and its group " + i.keptBy + ": the masters leave it to the group"
	case completes:
		return t.outcome(i, "has completed the hook "+t.Hook+"; any other hook still holds it", t.completeHook(ctx, i))
	}
	return is + ": the masters wait for its group's load balancers and hooks"
}

// outcome logs and describes a step.
func (t *Terminator) outcome(i instance, done string, err error) string {
	if err == nil {
		t.Logger.Warn("health: an instance is condemned and silent, so this master "+done, "instance", i.id, "state", i.state)
		return i.id + " was condemned and silent, so this master " + done
	}

	t.Logger.Warn("health: the end of an instance", "instance", i.id, "error", err)
	if action, _, _ := strings.Cut(err.Error(), ": "); aws.Denied(err) {
		return i.id + " is condemned and silent, and the masters' role lacks " + action + ": its successor waits longer"
	}
	return i.id + " is condemned and silent, and AWS has not accepted its termination: this master tries again; its journal says more"
}
