package aws

import (
	"cmp"
	"context"
	"errors"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"rekindle/agent/status/reasons"
	"rekindle/internal/egress"
)

var (
	deniedCodes = []string{
		"AccessDenied", "AccessDeniedException", "UnauthorizedOperation", "AccessDeniedFault", "Forbidden",
	}
	skewedCodes  = []string{"RequestTimeTooSkewed", "RequestExpired", "RequestInTheFuture"}
	expiredCodes = []string{"ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired"}
	foreignCodes = []string{
		"InvalidClientTokenId", "UnrecognizedClientException", "AuthFailure", "InvalidAccessKeyId", "InvalidToken",
		"SignatureDoesNotMatch", "InvalidSignatureException", "IncompleteSignature", "MissingAuthenticationToken",
	}
)

// keyHints maps error codes for an unusable KMS key to hints. S3 forwards these codes with a prefix ("KMS.DisabledException").
var keyHints = map[string]string{
	"DisabledException":          "the KMS key is disabled: aws kms enable-key",
	"NotFoundException":          "correct the key in pki.kmsKey: it does not exist in this account and region",
	"KMSInvalidStateException":   "the KMS key cannot be used in its state: aws kms describe-key; if it is pending deletion, run cancel-key-deletion",
	"KeyUnavailableException":    "the KMS key cannot be used in its state: aws kms describe-key",
	"IncorrectKeyException":      "the data was not encrypted with pki.kmsKey: set it to the original key",
	"InvalidCiphertextException": "the ciphertext is damaged, or was encrypted for another cluster: restore it from an older version of the object",
	"InvalidKeyUsageException":   "name a symmetric key for encryption in pki.kmsKey",
}

// Explain adds a reason and a hint to a service error, such as a missing IAM action, clock skew or an unreachable endpoint.
// Errors that already have a reason, and unrecognised errors, are returned unchanged.
func Explain(err error) error {
	if err == nil {
		return nil
	}
	if _, ok := errors.AsType[*reasons.Error](err); ok {
		return err
	}
	c := callOf(err)
	switch {
	case egress.Remedy(err) != "":
		return reasons.Fail(c.unreachableReason(), egress.Remedy(err), err)
	case slices.Contains(skewedCodes, c.code), strings.Contains(c.message, "Signature expired"),
		strings.Contains(c.message, "Signature not yet current"):
		return reasons.Fail(reasons.CredentialsMissing, "the node's clock is wrong: check `timedatectl` and that NTP "+
			"reaches 169.254.169.123", err)
	case slices.Contains(expiredCodes, c.code):
		return reasons.Fail(reasons.CredentialsMissing, "the credentials have expired: on EC2 check that IMDS serves "+
			"new ones, elsewhere log in again", err)
	case slices.Contains(foreignCodes, c.code):
		return reasons.Fail(reasons.CredentialsMissing, "the credentials are not valid here: check that they belong to "+
			"this partition and that the node's clock is right", err)
	case c.keyHint() != "":
		return reasons.Fail(c.denied(), c.keyHint(), err)
	case c.code == "InvalidObjectState":
		return reasons.Fail(c.denied(), "a lifecycle rule has archived the object: restore it with `aws s3api restore-object`, and exclude the "+
			"store from that rule", err)
	case slices.Contains(deniedCodes, c.code) || c.status == 403:
		hint := "allow " + c.action() + " to the instance's role"
		if c.service == "kms" {
			hint = "allow " + c.action() + " on the key of pki.kmsKey to the instance's role, and check that the key's own policy delegates to IAM"
		}
		if c.operation == "DescribeTags" {
			hint = "enable tags in instance metadata (--instance-metadata-tags enabled), or " + hint
		}
		return reasons.Fail(c.denied(), hint, err)
	case c.code == "NoSuchBucket":
		return reasons.Fail(reasons.StoreUnreachable, "correct the bucket's name in `store` or `mirrors`", err)
	case c.code == "PermanentRedirect", c.code == "AuthorizationHeaderMalformed", c.service == "s3" && c.status == 301:
		return reasons.Fail(reasons.StoreUnreachable, "the bucket is in another region: name it in `aws.region`", err)
	case throttled(c.code):
		return reasons.Fail(c.unreachableReason(), "the account's request rate limit is exceeded: find the responsible client in "+
			"CloudTrail; the agent tries again", err)
	case isNetworkError(err):
		return reasons.Fail(c.unreachableReason(), "nothing answers from this subnet: check the route table, the security groups "+
			"and the VPC endpoint of "+cmp.Or(c.service, "the service"), err)
	}
	return err
}

// explainCredentials is like Explain, for errors from retrieving credentials.
func explainCredentials(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	if _, ok := errors.AsType[*reasons.Error](err); ok {
		return err
	}
	hint := ""
	if errors.Is(err, ErrNotFound) {
		hint = "attach an instance profile: aws ec2 associate-iam-instance-profile"
	} else if api, ok := errors.AsType[smithy.APIError](err); ok && strings.HasPrefix(api.ErrorCode(), "AssumeRole") {
		hint = "let EC2 assume the role: its trust policy must name the EC2 service principal of this partition"
	}
	return reasons.Fail(reasons.CredentialsMissing, hint, err)
}

// call describes a failed request.
type call struct {
	service, operation string
	code, message      string
	status             int
}

func callOf(err error) call {
	var c call
	if op, ok := errors.AsType[*smithy.OperationError](err); ok {
		c.service, c.operation = serviceName(op.ServiceID), op.OperationName
	}
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		c.code, c.message = api.ErrorCode(), api.ErrorMessage()
	}
	if response, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		c.status = response.HTTPStatusCode()
	}
	return c
}

// namedAction matches the missing IAM action in error messages from KMS and newer services.
var namedAction = regexp.MustCompile(`\b[a-z0-9]+:[A-Z][A-Za-z]+\b`)

// action returns the IAM action to allow. S3 actions are named differently from its operations.
func (c call) action() string {
	if _, after, ok := strings.Cut(c.message, "not authorized to perform: "); ok {
		if named := namedAction.FindString(after); named != "" {
			return named
		}
	}
	if c.service == "s3" {
		switch c.operation {
		case "HeadObject":
			return "s3:GetObject (and s3:ListBucket, without which a missing object is refused, too)"
		case "GetObject":
			return "s3:GetObject and s3:ListBucket, and kms:Decrypt when the bucket has a KMS key,"
		case "PutObject", "CreateMultipartUpload", "UploadPart", "CompleteMultipartUpload", "CopyObject":
			return "s3:PutObject, and kms:GenerateDataKey when the bucket has a KMS key,"
		case "ListObjectsV2", "ListObjects", "HeadBucket":
			return "s3:ListBucket"
		}
	}
	if c.service == "" {
		return "the request"
	}
	return c.service + ":" + c.operation
}

func (c call) denied() reasons.Reason {
	switch {
	case c.service == "s3":
		return reasons.StoreAccessDenied
	case c.service == "kms":
		return reasons.PKIBlocked
	case c.operation == "DescribeTags":
		return reasons.TagsAccessDenied
	}
	return reasons.CredentialsMissing
}

// keyHint returns the hint for an unusable KMS key, or "" for any other error.
func (c call) keyHint() string {
	code, ofStore := strings.CutPrefix(c.code, "KMS.")
	if !ofStore && c.service != "kms" {
		return ""
	}
	return keyHints[code]
}

func (c call) unreachableReason() reasons.Reason {
	if c.service == "s3" {
		return reasons.StoreUnreachable
	}
	return reasons.DeadlineExceeded
}

func throttled(code string) bool {
	_, ok := retry.DefaultThrottleErrorCodes[code]
	return ok
}

// isNetworkError reports whether err is a network failure rather than an error response.
func isNetworkError(err error) bool {
	if errors.Is(err, context.Canceled) {
		return false
	}
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return true
	}
	if _, ok := errors.AsType[*net.OpError](err); ok {
		return true
	}
	timeout, ok := errors.AsType[net.Error](err)
	return ok && timeout.Timeout()
}

// Denied reports whether a service rejected the request for lack of permission.
func Denied(err error) bool { return slices.Contains(deniedCodes, callOf(err).code) }

// Reached reports whether a request has got any response over HTTP. The network, the resolver and the CAs then work.
func Reached(err error) bool { return err == nil || callOf(err).status != 0 }

// Answered reports whether a service has judged a request, if only to refuse or throttle it. A proxy's page has no error code.
func Answered(err error) bool {
	c := callOf(err)
	judged := c.code != "" && c.code != "UnknownError" && c.status < 500
	return err == nil || judged || throttled(c.code)
}
