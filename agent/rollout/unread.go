package rollout

import (
	"context"
	"errors"
	"net/http"

	smithyhttp "github.com/aws/smithy-go/transport/http"

	"rekindle/agent/aws"
	"rekindle/agent/status/reasons"
)

// IsOutage reports whether a request to the store has failed for a cause that passes. A denial or a damaged record does not.
func IsOutage(err error) bool {
	reason, _ := reasons.Of(aws.Explain(err))
	response, responded := errors.AsType[*smithyhttp.ResponseError](err)
	serverFails := responded && response.HTTPStatusCode() >= http.StatusInternalServerError
	return errors.Is(err, context.DeadlineExceeded) || reason == reasons.StoreUnreachable || serverFails
}
