package aws

import (
	"errors"

	"github.com/aws/smithy-go"
)

// GroupTag is on every instance of an Auto Scaling group, and has the group's name.
const GroupTag = "aws:autoscaling:groupName"

// NoActiveHook reports whether a call about a lifecycle action has failed with "No active Lifecycle Action found with instance ID i-...".
func NoActiveHook(err error) bool {
	answer, ok := errors.AsType[smithy.APIError](err)
	return ok && answer.ErrorCode() == "ValidationError"
}
