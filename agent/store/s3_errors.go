package store

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// mapS3Error maps an S3 error to this package's errors.
func mapS3Error(err error) error {
	switch {
	case absent(err):
		return ErrAbsent
	case conflict(err, false):
		return ErrConflict
	case code(err) == "InvalidObjectState": // also a 403, like a missing permission
		return fmt.Errorf("%w: restore it with `aws s3api restore-object`, and exclude the store from that rule: %w", ErrArchived, err)
	case denied(err):
		return fmt.Errorf("%w: %w", ErrDenied, err)
	case status(err) == http.StatusNotFound, status(err) == http.StatusGone: // NoSuchBucket, or no S3 at all
		return fmt.Errorf("%w: %w", ErrNoStore, err)
	}
	return err
}

// absent reports whether err means that the object does not exist. It requires S3's error code, because any server can return 404. HEAD
// is the exception, since its response has no body.
func absent(err error) bool {
	_, head := errors.AsType[*types.NotFound](err)
	return head || errors.Is(err, ErrAbsent) || code(err) == "NoSuchKey" || code(err) == "NoSuchVersion"
}

// conflict reports whether another write came first. When replacing a record, its deletion is a conflict too.
func conflict(err error, replacing bool) bool {
	switch status(err) {
	case http.StatusPreconditionFailed, http.StatusConflict:
		return true
	case http.StatusNotFound: // a missing bucket is also 404, but not a conflict
		return replacing && code(err) == "NoSuchKey"
	}
	return false
}

// denied reports whether a permission is missing. S3 also returns 403 for clock skew, but the SDK marks that error as retryable and signs
// later requests with S3's time.
func denied(err error) bool {
	type retryable interface {
		error
		RetryableError() bool
	}
	if skewed, ok := errors.AsType[retryable](err); ok && skewed.RetryableError() {
		return false
	}
	return status(err) == http.StatusForbidden || status(err) == http.StatusUnauthorized
}

// locked reports whether an object is protected from deletion. S3 returns AccessDenied for both Object Lock and policies; older stores say
// that it is WORM protected (https://docs.aws.amazon.com/AmazonS3/latest/userguide/object-lock.html).
func locked(err error) bool {
	switch code(err) {
	case "AccessDenied", "ObjectLocked", "MethodNotAllowed":
		return true
	case "InvalidRequest":
		return strings.Contains(err.Error(), "WORM")
	}
	return false
}

// unversioned reports whether the store lacks support for object versions.
func unversioned(err error) bool {
	return status(err) == http.StatusNotImplemented || code(err) == "NotImplemented"
}

// code returns the S3 error code, or "" if there was no response.
func code(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		return api.ErrorCode()
	}
	return ""
}

// status returns the HTTP status, or 0 if there was no response.
func status(err error) int {
	if response, ok := errors.AsType[*smithyhttp.ResponseError](err); ok && response.Response != nil {
		return response.HTTPStatusCode()
	}
	return 0
}
