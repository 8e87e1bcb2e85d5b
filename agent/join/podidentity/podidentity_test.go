package podidentity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/aws-sdk-go-v2/service/sts/types"
	"github.com/aws/smithy-go"
	authentication "k8s.io/api/authentication/v1"

	"rekindle/agent/config"
	"rekindle/agent/pki"
)

const role = "arn:aws:iam::123456789012:role/reader"

// cluster is a master, a node and fakes of the services they call.
type cluster struct {
	authority *pki.Authority
	master    *Master
	server    *Server
	assumed   atomic.Int64
	last      *sts.AssumeRoleInput
	refused   error // returned by STS
}

// certificate returns a TLS certificate signed by authority.
func (c *cluster) certificate(t *testing.T, authority *pki.Authority, name string, organizations []string, usage string) tls.Certificate {
	t.Helper()
	key, err := pki.NewKey("ECDSA-P256")
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := pki.Issue(authority, pki.Spec{CommonName: name, Organizations: organizations, Names: []string{"127.0.0.1"}, Usages: []string{usage}, Life: time.Minute},
		key.Public(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: key}
}

// newCluster returns a cluster that accepts tokens of the form "ACCOUNT.POD@NODE". The service account shop/reader has a role.
func newCluster(t *testing.T) *cluster {
	t.Helper()
	authority, err := pki.New(pki.Kubernetes, "ECDSA-P256", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{authority: authority}
	c.master = &Master{Cluster: "prod", Roles: []config.PodRole{{ServiceAccount: "shop/reader", Role: role}}, Logger: slog.New(slog.DiscardHandler),
		Authorities: func(context.Context) ([]*x509.Certificate, error) { return authority.Certificates, nil },
		Review: func(_ context.Context, spec authentication.TokenReviewSpec) (status authentication.TokenReviewStatus, err error) {
			pod, node, ok := strings.Cut(spec.Token, "@")
			if !ok {
				return authentication.TokenReviewStatus{Error: "invalid bearer token"}, nil
			}
			account, pod, _ := strings.Cut(pod, ".")
			return authentication.TokenReviewStatus{Authenticated: true, Audiences: spec.Audiences, User: authentication.UserInfo{
				Username: "system:serviceaccount:shop:" + account, Extra: map[string]authentication.ExtraValue{
					"authentication.kubernetes.io/pod-name":  {pod},
					"authentication.kubernetes.io/pod-uid":   {"uid-of-" + pod},
					"authentication.kubernetes.io/node-name": {node},
				}}}, nil
		},
		Assume: func(_ context.Context, ask *sts.AssumeRoleInput, _ ...func(*sts.Options)) (*sts.AssumeRoleOutput, error) {
			c.assumed.Add(1)
			c.last = ask
			return &sts.AssumeRoleOutput{Credentials: &types.Credentials{AccessKeyId: aws.String("ASIAPOD"), SecretAccessKey: aws.String("secret"),
				SessionToken: aws.String("session"), Expiration: aws.Time(time.Now().Add(time.Hour))}}, c.refused
		},
	}
	masters := httptest.NewUnstartedServer(c.master)
	masters.TLS = &tls.Config{ClientAuth: tls.RequestClientCert, Certificates: []tls.Certificate{c.certificate(t, authority, "join", nil, pki.Server)}}
	masters.StartTLS()
	t.Cleanup(masters.Close)
	c.server = NewServer(func(context.Context) ([]string, error) {
		return []string{"127.0.0.1:1", masters.Listener.Addr().String()}, nil // the first master is down
	}, nil, slog.New(slog.DiscardHandler))
	c.as(t, authority, "system:node:node-1", "system:nodes")
	return c
}

// as replaces the node's client certificate.
func (c *cluster) as(t *testing.T, authority *pki.Authority, name string, organizations ...string) {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(c.authority.Certificates[0])
	own := c.certificate(t, authority, name, organizations, pki.Client)
	c.server.client = func() (*http.Client, error) {
		return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}}}, nil
	}
}

func (c *cluster) ask(token string) (code int, answer string) {
	request := httptest.NewRequest(http.MethodGet, "/v1/credentials", nil)
	request.Header.Set("Authorization", token)
	w := httptest.NewRecorder()
	c.server.serve(w, request)
	return w.Code, w.Body.String()
}

// TestSDK fetches credentials with the real SDK, as a pod does, and checks that the role is assumed only once.
func TestSDK(t *testing.T) {
	c := newCluster(t)
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- c.server.Serve(ctx, l) }()
	for name, value := range map[string]string{"AWS_CONTAINER_CREDENTIALS_FULL_URI": "http://" + l.Addr().String() + "/v1/credentials",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN": "reader.web-0@node-1", "AWS_EC2_METADATA_DISABLED": "true", "AWS_ACCESS_KEY_ID": "", "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "/dev/null", "AWS_SHARED_CREDENTIALS_FILE": "/dev/null"} {
		t.Setenv(name, value)
	}
	for range 3 {
		sdk, err := awsconfig.LoadDefaultConfig(ctx, awsconfig.WithRegion("us-east-1"))
		if err != nil {
			t.Fatal(err)
		}
		got, err := sdk.Credentials.Retrieve(ctx)
		if err != nil || got.AccessKeyID != "ASIAPOD" || got.SessionToken != "session" || !got.CanExpire {
			t.Fatalf("%+v, %v", got, err)
		}
	}
	if n := c.assumed.Load(); n != 1 {
		t.Errorf("the role was assumed %d times", n)
	}
	tags := map[string]string{}
	for _, tag := range c.last.Tags {
		tags[*tag.Key] = *tag.Value
	}
	if *c.last.RoleArn != role || *c.last.RoleSessionName != "shop.web-0" {
		t.Errorf("assumed %s as %s, want %s as shop.web-0", *c.last.RoleArn, *c.last.RoleSessionName, role)
	}
	want := map[string]string{ // users' IAM policies name these tags
		"kubernetes-cluster":         "prod",
		"kubernetes-namespace":       "shop",
		"kubernetes-service-account": "reader",
		"kubernetes-pod-name":        "web-0",
		"kubernetes-pod-uid":         "uid-of-web-0",
	}
	if !maps.Equal(tags, want) {
		t.Errorf("session tags %v, want %v", tags, want)
	}
	cancel()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// Unauthorized callers are refused with an explanation.
func TestRefusals(t *testing.T) {
	foreign, err := pki.New(pki.Kubernetes, "ECDSA-P256", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		token string
		do    func(c *cluster)
		code  int
		want  string
	}{
		"no token":                 {"", nil, 401, "BadToken"},
		"garbage":                  {"garbage", nil, 401, "BadToken"},
		"a pod of another node":    {"reader.web-0@node-2", nil, 403, "AnotherNode"},
		"no role":                  {"other.web-0@node-1", nil, 403, "NoRole"},
		"not a node":               {"reader.web-0@node-1", func(c *cluster) { c.as(t, c.authority, "alice", "system:masters") }, 403, "NotANode"},
		"a name without the group": {"reader.web-0@node-1", func(c *cluster) { c.as(t, c.authority, "system:node:node-1", "people") }, 403, "NotANode"},
		"another cluster's node":   {"reader.web-0@node-1", func(c *cluster) { c.as(t, foreign, "system:node:node-1", "system:nodes") }, 403, "NotANode"},
		"the role refuses": {"reader.web-0@node-1", func(c *cluster) {
			c.refused = &smithy.GenericAPIError{Code: "AccessDenied"}
		}, 403, "sts:TagSession"},
		"the tags are too long": {"reader.web-0@node-1", func(c *cluster) {
			c.refused = &smithy.GenericAPIError{Code: "PackedPolicyTooLarge"}
		}, 403, "shorten the names"},
		"STS is away": {"reader.web-0@node-1", func(c *cluster) { c.refused = errors.New("connection refused") }, 503, "Unavailable"},
		"no master": {"reader.web-0@node-1", func(c *cluster) {
			c.server.masters = func(context.Context) ([]string, error) { return nil, nil }
		}, 503, "no master answered"},
	} {
		c := newCluster(t)
		if tt.do != nil {
			tt.do(c)
		}
		code, answer := c.ask(tt.token)
		var refusal Refusal
		if err := json.Unmarshal([]byte(answer), &refusal); err != nil || code != tt.code || !strings.Contains(answer, tt.want) || refusal.Message == "" {
			t.Errorf("%s: %d %s", name, code, answer)
		}
	}
}

func TestSessionName(t *testing.T) {
	if got := sessionName("shop", "web-0"); got != "shop.web-0" {
		t.Error(got)
	}
	if got := sessionName("shop", strings.Repeat("a", 100)+"-x2v"); len(got) != 64 || !strings.HasSuffix(got, "-x2v") {
		t.Error(got)
	}
}
