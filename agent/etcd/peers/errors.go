package peers

import (
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Errors that callers branch on.
var (
	ErrNotReady    = errors.New("the learner has not caught up")
	ErrNotLearner  = errors.New("the member is not a learner")
	ErrNotFound    = errors.New("no such member")
	ErrExists      = errors.New("a member with this peer URL exists")
	ErrTooMany     = errors.New("another learner already exists")
	ErrUnhealthy   = errors.New("the change would endanger the quorum") // strict-reconfig-check
	ErrNotDefined  = errors.New("no endpoint to query")
	ErrOtherServer = errors.New("the server belongs to another cluster")
)

// refusals are the errors that guarantee that etcd did not make the change (server/etcdserver/api/v3rpc/util.go). Any other error,
// notably "timed out", "leader changed" and "stopped", can occur after the change was proposed.
var refusals = []struct{ theirs, ours error }{
	{rpctypes.ErrMemberLearnerNotReady, ErrNotReady},
	{rpctypes.ErrMemberNotLearner, ErrNotLearner},
	{rpctypes.ErrMemberNotFound, ErrNotFound},
	{rpctypes.ErrPeerURLExist, ErrExists},
	// Member IDs are derived from the URL and the current second, so the same URL was added within this second.
	{rpctypes.ErrMemberExist, ErrExists},
	{rpctypes.ErrTooManyLearners, ErrTooMany},
	{rpctypes.ErrMemberNotEnoughStarted, ErrUnhealthy},
	{rpctypes.ErrUnhealthy, ErrUnhealthy},
}

// explain maps the error of a failed change to a sentinel, or notes that the outcome is unknown.
func explain(err error) error {
	err = rpctypes.Error(err)
	for _, r := range refusals {
		if errors.Is(err, r.theirs) {
			return fmt.Errorf("%w: %w", r.ours, err)
		}
	}
	return fmt.Errorf("outcome unknown, check the member list: %w", err)
}

// isTransient reports whether a retry may succeed shortly: there was no leader, or the leader changed.
func isTransient(err error) bool {
	etcdErr, ok := errors.AsType[rpctypes.EtcdError](err)
	return ok && etcdErr.Code() == codes.Unavailable
}

// unconnected reports whether the connection failed or broke.
func unconnected(err error) bool {
	_, fromEtcd := errors.AsType[rpctypes.EtcdError](err)
	return !fromEtcd && status.Code(err) == codes.Unavailable
}

// failures combines the errors of several endpoints on one line.
type failures []error

func (f failures) Error() string {
	var all []string
	for _, err := range f {
		all = append(all, err.Error())
	}
	return strings.Join(all, "; ")
}

// Unwrap omits ErrOtherServer unless all endpoints returned it, because the other endpoints may still recover.
func (f failures) Unwrap() []error {
	var own []error
	for _, err := range f {
		if !errors.Is(err, ErrOtherServer) {
			own = append(own, err)
		}
	}
	if len(own) == 0 {
		return f
	}
	return own
}
