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
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// Path is the join server's endpoint for pod credentials.
const Path = "/v1/pod-credentials"

// BatchPath takes a list of Requests, and returns an Answer for each, in order.
const BatchPath = Path + "/batch"

// Limits of a request to BatchPath. A master works on all of its tokens at once.
const (
	maxBatch     = 128
	maxBatchBody = 1 << 20 // bytes
)

// audience is the audience of the projected tokens. It must match the admission policy.
const audience = "rekindle-pod-identity"

// maxBody bounds a request, in bytes. A token is 1 to 2 KiB.
const maxBody = 64 << 10

// Request is what a node sends to a master.
type Request struct {
	Token string `json:"token"`
}

// Answer is a master's answer to one Request of a batch. It has either field.
type Answer struct {
	Credentials *Credentials `json:"credentials,omitempty"`
	Refusal     *Refusal     `json:"refusal,omitempty"`
}

// result returns the credentials, or a *Refusal. A code of a later release counts as temporary.
func (a Answer) result() (*Credentials, error) {
	switch {
	case a.Refusal != nil:
		a.Refusal.status = cmp.Or(statuses[a.Refusal.Code], http.StatusServiceUnavailable)
		return nil, a.Refusal
	case a.Credentials == nil:
		return nil, errors.New("the master's answer is empty")
	}
	return a.Credentials, nil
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
