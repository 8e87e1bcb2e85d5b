package podidentity

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"
	"github.com/aws/smithy-go"
	authentication "k8s.io/api/authentication/v1"

	"rekindle/agent/config"
)

// The extra fields in the TokenReview of a pod's token (apiserver, serviceaccount.PodNameKey and others).
const (
	podNameKey  = "authentication.kubernetes.io/pod-name"
	podUIDKey   = "authentication.kubernetes.io/pod-uid"
	nodeNameKey = "authentication.kubernetes.io/node-name"
)

// sessionSeconds is the duration of a session. It is the limit of STS for chained roles.
const sessionSeconds = 3600

// Master assumes the roles of pods. All fields are required.
type Master struct {
	Cluster string
	Roles   []config.PodRole
	// Authorities returns the CAs that sign the certificates of nodes.
	Authorities func(context.Context) ([]*x509.Certificate, error)
	// Review asks the API server whose token it is.
	Review func(context.Context, authentication.TokenReviewSpec) (authentication.TokenReviewStatus, error)
	Assume func(context.Context, *sts.AssumeRoleInput, ...func(*sts.Options)) (*sts.AssumeRoleOutput, error)
	Logger *slog.Logger
}

// ServeHTTP answers a node.
func (m *Master) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	node, refusal := m.node(r)
	if refusal == nil && r.URL.Path == BatchPath {
		m.serveBatch(w, r, node)
		return
	}

	var credentials *Credentials
	if refusal == nil {
		var input Request
		if json.NewDecoder(io.LimitReader(r.Body, maxBody)).Decode(&input) != nil {
			input.Token = ""
		}
		credentials, refusal = m.credentials(r.Context(), node, input)
	}
	m.logRefusal(r, refusal)
	respond(w, credentials, refusal)
}

// serveBatch answers a request to BatchPath.
func (m *Master) serveBatch(w http.ResponseWriter, r *http.Request, node string) {
	var inputs []Request
	err := json.NewDecoder(io.LimitReader(r.Body, maxBatchBody)).Decode(&inputs)
	if err != nil || len(inputs) > maxBatch {
		refusal := refuse("NotUnderstood", "the request is not a list of at most %d tokens", maxBatch)
		m.logRefusal(r, refusal)
		respond(w, nil, refusal)
		return
	}

	answers := make([]Answer, len(inputs))
	var working sync.WaitGroup
	for i, input := range inputs {
		working.Go(func() {
			answers[i].Credentials, answers[i].Refusal = m.credentials(r.Context(), node, input)
			m.logRefusal(r, answers[i].Refusal)
		})
	}
	working.Wait()
	respond(w, answers, nil)
}

func (m *Master) logRefusal(r *http.Request, refusal *Refusal) {
	if refusal != nil {
		m.Logger.Warn("no credentials for a pod", "reason", refusal.Code, "error", refusal.Message, "address", r.RemoteAddr)
	}
}

// respond writes a response, which has the same form for SDKs and nodes.
func respond(w http.ResponseWriter, answer any, refusal *Refusal) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if refusal != nil {
		w.WriteHeader(refusal.status)
		_ = json.NewEncoder(w).Encode(refusal)
		return
	}
	_ = json.NewEncoder(w).Encode(answer)
}

// credentials answers for one pod of a node.
func (m *Master) credentials(ctx context.Context, node string, input Request) (*Credentials, *Refusal) {
	if input.Token == "" {
		return nil, refuse("NotUnderstood", "the request has no token")
	}
	review, err := m.Review(ctx, authentication.TokenReviewSpec{Token: input.Token, Audiences: []string{audience}})
	if err != nil {
		return nil, refuse("Unavailable", "TokenReview: %v", err)
	}
	account, ok := strings.CutPrefix(review.User.Username, "system:serviceaccount:")
	pod := first(review.User.Extra[podNameKey])
	if !review.Authenticated || !ok || pod == "" || !slices.Contains(review.Audiences, audience) {
		return nil, refuse("BadToken", "the token has expired, or is not the one that rekindle projects into pods: %s", review.Error)
	}
	namespace, name, _ := strings.Cut(account, ":")
	if on := first(review.User.Extra[nodeNameKey]); on != node {
		return nil, refuse("AnotherNode", "pod %s/%s runs on %s, but the request comes from %s", namespace, pod, on, node)
	}
	i := slices.IndexFunc(m.Roles, func(p config.PodRole) bool { return p.ServiceAccount == namespace+"/"+name })
	if i < 0 {
		return nil, refuse("NoRole", "service account %s/%s has no role in access.pods", namespace, name)
	}
	tags := map[string]string{"kubernetes-cluster": m.Cluster, "kubernetes-namespace": namespace, "kubernetes-service-account": name,
		"kubernetes-pod-name": pod, "kubernetes-pod-uid": first(review.User.Extra[podUIDKey])}
	return m.assume(ctx, m.Roles[i].Role, sessionName(namespace, pod), tags)
}

// node verifies the client certificate and returns the name of its node.
func (m *Master) node(r *http.Request) (string, *Refusal) {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return "", refuse("NotANode", "the request has no certificate")
	}
	authorities, err := m.Authorities(r.Context())
	if err != nil {
		return "", refuse("Unavailable", "the cluster's CA: %v", err)
	}
	roots := x509.NewCertPool()
	for _, a := range authorities {
		roots.AddCert(a)
	}
	leaf := r.TLS.PeerCertificates[0]
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}); err != nil {
		return "", refuse("NotANode", "its certificate: %v", err)
	}
	name, ok := strings.CutPrefix(leaf.Subject.CommonName, "system:node:")
	if !ok || !slices.Contains(leaf.Subject.Organization, "system:nodes") {
		return "", refuse("NotANode", "the certificate belongs to %q", leaf.Subject.CommonName)
	}
	return name, nil
}

func (m *Master) assume(ctx context.Context, role, session string, tags map[string]string) (*Credentials, *Refusal) {
	input := &sts.AssumeRoleInput{RoleArn: &role, RoleSessionName: &session, DurationSeconds: aws.Int32(sessionSeconds)}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		input.Tags = append(input.Tags, types.Tag{Key: aws.String(key), Value: aws.String(tags[key])})
	}
	out, err := m.Assume(ctx, input)
	if refused, ok := errors.AsType[smithy.APIError](err); ok && refused.ErrorCode() == "PackedPolicyTooLarge" {
		return nil, refuse("RoleRefused", "%s: the session tags are too long for STS: shorten the names of the pod or its service account", role)
	}
	if refused, ok := errors.AsType[smithy.APIError](err); ok && strings.HasPrefix(refused.ErrorCode(), "AccessDenied") {
		return nil, refuse("RoleRefused", "%s: %s: its trust policy, and the policy of the masters, have to allow sts:AssumeRole and sts:TagSession",
			role, refused.ErrorCode())
	}
	if err != nil {
		return nil, refuse("Unavailable", "STS: %v", err)
	}
	m.Logger.Info("assumed a role for a pod", "role", role, "session", session)
	c := out.Credentials
	return &Credentials{AccessKeyID: aws.ToString(c.AccessKeyId), SecretAccessKey: aws.ToString(c.SecretAccessKey),
		Token: aws.ToString(c.SessionToken), Expiration: aws.ToTime(c.Expiration)}, nil
}

// sessionName returns the name that CloudTrail shows: NAMESPACE.POD, cut to its last 64 characters, the limit of STS.
func sessionName(namespace, pod string) string {
	name := namespace + "." + pod
	return name[max(0, len(name)-64):]
}

func first(values authentication.ExtraValue) string {
	if len(values) == 0 {
		return ""
	}
	return values[0]
}
