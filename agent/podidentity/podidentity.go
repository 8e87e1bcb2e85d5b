// Package podidentity gives pods an IAM role of their own. It needs no OIDC provider and no public bucket.
//
//	pod: an AWS SDK            node: Server                 master: Master                 AWS
//	GET /v1/credentials     -> POST /v1/pod-credentials  -> whose token is it? (API server)
//	with the pod's token       with the node's              does the pod run there?
//	                           certificate                  AssumeRole                  -> STS
//	                        <- credentials for an hour   <-
//
// A MutatingAdmissionPolicy in the master role gives pods the token and the address. A token is valid only on its pod's node, so a compromised
// node gets the roles of its own pods and no others.
package podidentity

import (
	"fmt"
	"net/http"
	"time"
)

// Path is the join server's endpoint for pod credentials.
const Path = "/v1/pod-credentials"

// audience is the audience of the projected tokens. It must match the admission policy.
const audience = "rekindle-pod-identity"

// maxBody bounds a request, in bytes. A token is 1 to 2 KiB.
const maxBody = 64 << 10

// Request is what a node sends to a master.
type Request struct {
	Token string `json:"token"`
}

// Credentials are a role's temporary credentials, in the form that the AWS SDKs read.
type Credentials struct {
	AccessKeyID     string    `json:"AccessKeyId"`
	SecretAccessKey string    `json:"SecretAccessKey"`
	Token           string    `json:"Token"`
	Expiration      time.Time `json:"Expiration"`
}

// Refusal says why a pod gets no credentials. The AWS SDKs include it in their error.
type Refusal struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	status  int
}

func (r *Refusal) Error() string { return r.Code + ": " + r.Message }

// temporary reports whether the same request may succeed later.
func (r *Refusal) temporary() bool {
	return r.status >= http.StatusInternalServerError || r.status == http.StatusTooManyRequests
}

// statuses maps the codes of refusals to HTTP statuses.
var statuses = map[string]int{
	"BadToken":        http.StatusUnauthorized,       // the token is not a pod's, or has expired
	"NotANode":        http.StatusForbidden,          // the request has no certificate of a node
	"AnotherNode":     http.StatusForbidden,          // the pod runs on another node
	"NoRole":          http.StatusForbidden,          // access.pods does not have the service account
	"RoleRefused":     http.StatusForbidden,          // the role does not let the masters assume it
	"Unavailable":     http.StatusServiceUnavailable, // the API server or STS did not answer
	"NoMaster":        http.StatusServiceUnavailable, // the node reaches no master
	"TooManyRequests": http.StatusTooManyRequests,
	"NotUnderstood":   http.StatusBadRequest,
}

func refuse(code, format string, args ...any) *Refusal {
	return &Refusal{Code: code, Message: fmt.Sprintf(format, args...), status: statuses[code]}
}
