package join

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/config"
)

// Tokens use the aws-iam-authenticator format, as printed by `aws eks get-token`: a presigned GetCallerIdentity that signs the cluster name.
const (
	tokenPrefix     = "k8s-aws-v1."
	clusterIDHeader = "x-k8s-aws-id"
	// tokenLife is how long a token is valid. kubectl uses one for 14 minutes, although X-Amz-Expires is always one minute.
	tokenLife = 15 * time.Minute
	// maxReviews limits concurrent token reviews. The API server caches each result for two minutes.
	maxReviews = 32
)

// iamAuthenticator holds the IAM identities that may use the API server.
type iamAuthenticator struct {
	identities map[string]config.IAMIdentity // keyed by principal
	proofs     []proofParser                 // for each endpoint that tokens may be signed for
	slots      chan struct{}
}

func newIAMAuthenticator(sts *url.URL, o ServerOptions) *iamAuthenticator {
	a := &iamAuthenticator{identities: map[string]config.IAMIdentity{}, slots: make(chan struct{}, maxReviews)}
	for _, endpoint := range []*url.URL{sts, o.PublicSTS} {
		if endpoint != nil {
			parser := newProofParser(endpoint, o.Region, "host;"+clusterIDHeader)
			parser.users = true
			a.proofs = append(a.proofs, parser)
		}
	}
	for _, identity := range o.IAMIdentities {
		a.identities[principal(identity.ARN)] = identity
	}
	return a
}

// read parses a token that was signed for one of the endpoints. For any other endpoint it returns WrongHost.
func (a *iamAuthenticator) read(text string) (found proof, err error) {
	for i, parser := range a.proofs {
		read, parseErr := parser.read(text)
		if reason, _ := reasonOf(parseErr); reason != WrongHost {
			return read, parseErr
		}
		if i == 0 {
			err = parseErr
		}
	}
	return found, err
}

// principal returns the parts that a role's ARN shares with its session ARNs: partition, account and name. STS omits the role's path,
// and the name is unique within the account. For a user, principal returns the whole ARN.
func principal(arn string) string {
	fields := strings.SplitN(arn, ":", 6)
	if len(fields) != 6 {
		return arn
	}
	kind, name, _ := strings.Cut(fields[5], "/")
	switch {
	case fields[2] == "sts" && kind == "assumed-role":
		name, _, _ = strings.Cut(name, "/")
	case fields[2] == "iam" && kind == "role":
		name = name[strings.LastIndexByte(name, '/')+1:]
	default:
		return arn
	}
	return strings.Join([]string{fields[1], fields[4], name}, ":")
}

// serveReview serves TokenReviews for the local API server. Other clients get 404.
func (s *Server) serveReview(w http.ResponseWriter, r *http.Request) {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	if !ok || addressOf(local.String()) != addressOf(r.RemoteAddr) || len(s.iamAuth.identities) == 0 {
		http.NotFound(w, r)
		return
	}
	review := authentication.TokenReview{}
	if err := json.NewDecoder(io.LimitReader(r.Body, MaxBody)).Decode(&review); err != nil {
		http.Error(w, "not a TokenReview", http.StatusBadRequest)
		return
	}
	answer := authentication.TokenReview{TypeMeta: metav1.TypeMeta{APIVersion: "authentication.k8s.io/v1", Kind: "TokenReview"}}
	if strings.HasPrefix(review.Spec.Token, tokenPrefix) { // other tokens belong to other authenticators
		ctx, cancel := context.WithTimeout(r.Context(), s.o.Limits.Deadline)
		defer cancel()
		user, err := s.authenticate(ctx, review.Spec.Token)
		if err != nil {
			reason, why := reasonOf(err)
			s.log.Warn("access refused", "reason", string(reason), "err", why)
			answer.Status.Error = fmt.Sprintf("%s: %v", reason, why)
		} else {
			answer.Status.Authenticated, answer.Status.User = true, user
		}
	}
	writeJSON(w, http.StatusOK, answer)
}

// authenticate returns the user that a token belongs to.
func (s *Server) authenticate(ctx context.Context, token string) (user authentication.UserInfo, err error) {
	text, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(strings.TrimPrefix(token, tokenPrefix), "="))
	if err != nil {
		return user, refuse(BadProof, "the token is not in base64")
	}
	proof, err := s.iamAuth.read(string(text))
	if err != nil {
		return user, err
	}
	signed, err := signedAt(proof.query)
	if err != nil {
		return user, err
	}
	if age := time.Since(signed); age > tokenLife || age < -maxSkew {
		return user, refuse(Late, "the token was signed %s ago", age.Round(time.Second))
	}
	select {
	case s.iamAuth.slots <- struct{}{}:
		defer func() { <-s.iamAuth.slots }()
	case <-ctx.Done():
		return user, refuse(Busy, "waiting for STS: %w", context.Cause(ctx))
	}
	arn, err := s.identify(ctx, proof, map[string]string{clusterIDHeader: s.o.Cluster})
	if err != nil {
		return user, err
	}
	identity, ok := s.iamAuth.identities[principal(arn)]
	if !ok {
		return user, refuse(WrongRole, "%.200q is not in access.iam", arn)
	}
	user = authentication.UserInfo{Username: cmp.Or(identity.User, arn), UID: arn, Groups: identity.Groups,
		Extra: map[string]authentication.ExtraValue{"arn": {arn}}}
	s.log.Info("access granted", "arn", arn, "user", user.Username, "groups", user.Groups)
	return user, nil
}
