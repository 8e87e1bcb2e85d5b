package aws

import (
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// InstanceState is an instance's state in EC2. The agent and all commands read it through these methods. No state is assumed to be
// short. The zero value means that EC2 was not asked, and every method returns false for it.
// https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/ec2-instance-lifecycle.html
type InstanceState string

// The states.
const (
	Pending      InstanceState = "pending"
	Running      InstanceState = "running"
	Stopping     InstanceState = "stopping"
	Stopped      InstanceState = "stopped"
	ShuttingDown InstanceState = "shutting-down" // it cannot be started again, but its programs may still run
	Terminated   InstanceState = "terminated"
	// NotFound is not one of EC2's states. The instance is very new, long terminated, or of another account or region.
	NotFound InstanceState = "not found"
)

// StuckAfter is how long an instance may be shutting down before the operator is told that EC2 cannot terminate it. EC2 gives a system that
// hangs about five minutes. A faulty host can take hours.
// https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/TroubleshootingInstancesShuttingDown.html
const StuckAfter = 6 * time.Minute

// StateOf returns the state in EC2's description of an instance.
func StateOf(i types.Instance) InstanceState {
	if i.State == nil {
		return ""
	}
	return InstanceState(i.State.Name)
}

// Gone reports whether nothing runs on the instance, and nothing ever will. Only a caller can tell when NotFound means the same.
func (s InstanceState) Gone() bool { return s == Terminated }

// Up reports whether EC2 runs the instance, and has not been told to stop or end it. A fast node works while it is still pending.
func (s InstanceState) Up() bool { return s == Pending || s == Running }

// Leaving reports whether the instance is out of service, but not gone.
func (s InstanceState) Leaving() bool { return s == Stopping || s == Stopped || s == ShuttingDown }

// MayRun reports whether programs may be running on the instance now.
func (s InstanceState) MayRun() bool { return s.Up() || s == Stopping || s == ShuttingDown }

// StateSince returns when an instance was told to stop or end, or the zero time. EC2 has it only in a text such as "User initiated
// (2026-03-14 09:26:53 GMT)", and leaves it out if the instance shut itself down (cloud-custodian issue 6924).
func StateSince(i types.Instance) time.Time {
	_, text, _ := strings.Cut(aws.ToString(i.StateTransitionReason), "(")
	since, _ := time.Parse(time.DateTime, text[:min(len(text), len(time.DateTime))]) // zero if there is none
	return since
}
