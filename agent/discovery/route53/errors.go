package route53

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	rekindleaws "rekindle/agent/aws"
	"rekindle/agent/status/reasons"
)

// State describes the availability of Route 53.
type State string

// The states.
const (
	Unknown   State = "unknown" // not queried yet
	Ready     State = "ready"
	Missing   State = "missing"   // no such service here, or no such zone
	Unfit     State = "unfit"     // the zone is unusable: public, ambiguous, or for another domain
	Denied    State = "denied"    // IAM, or credentials
	Throttled State = "throttled" // the account's request rate is used up
	Silent    State = "silent"    // no response, or a broken connection
	Failing   State = "failing"   // an error response
)

// stateError is an error with an explicit State.
type stateError struct {
	state State
	error
}

func (f stateError) Unwrap() error { return f.error }

func missing(hint, format string, args ...any) error {
	return stateError{Missing, reasons.Fail(reasons.ConfigInvalid, hint, fmt.Errorf(format, args...))}
}

func unfit(hint, format string, args ...any) error {
	return stateError{Unfit, reasons.Fail(reasons.ConfigInvalid, hint, fmt.Errorf(format, args...))}
}

// conflicting reports whether a batch failed because the records changed after they were read.
func conflicting(err error) bool { return code(err) == "InvalidChangeBatch" }

func code(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		return api.ErrorCode()
	}
	return ""
}

// stateOf classifies an error.
func stateOf(err error) State {
	if err == nil {
		return Ready
	}
	if f, ok := errors.AsType[stateError](err); ok {
		return f.state
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return Missing
	}
	name := code(err)
	if _, known := retry.DefaultThrottleErrorCodes[name]; known || name == "PriorRequestNotComplete" {
		return Throttled
	}
	if reason, _ := reasons.Of(rekindleaws.Explain(err)); reason == reasons.CredentialsMissing {
		return Denied
	}
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	if name != "" || ok && response.HTTPStatusCode() > 0 { // 0 means no response
		return Failing
	}
	if _, ok := errors.AsType[net.Error](err); ok || errors.Is(err, context.DeadlineExceeded) {
		return Silent
	}
	return Failing
}

// explain adds a hint to a request error.
func explain(err error) error {
	if code(err) == "NoSuchHostedZone" {
		return missing("correct discovery.zoneID: this account has no hosted zone of that id", "%w", err)
	}
	if batch, ok := errors.AsType[*types.InvalidChangeBatch](err); ok && len(batch.Messages) > 0 {
		return fmt.Errorf("%w: %s", err, strings.Join(batch.Messages, ", ")) // the error text omits these messages
	}
	return rekindleaws.Explain(err)
}
