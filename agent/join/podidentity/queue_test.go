package podidentity

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sts"

	"rekindle/agent/join"
	"rekindle/agent/pki"
)

// slowMasters need 300 ms for a request, and give each token back as its access key. Like join servers, they allow a node four
// connections. The host "hung" never answers.
type slowMasters struct {
	mu   sync.Mutex
	open map[string]int
}

func (m *slowMasters) count(host string, change int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.open[host] += change
	return m.open[host]
}

func (m *slowMasters) RoundTrip(r *http.Request) (*http.Response, error) {
	defer m.count(r.Host, -1)
	if m.count(r.Host, 1) > 4 {
		return nil, fmt.Errorf("%s has closed the connection", r.Host)
	}
	w := httptest.NewRecorder()
	if r.Host == "hung" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}

	time.Sleep(300 * time.Millisecond)
	answer := func(request Request) Answer {
		if strings.HasPrefix(request.Token, "bad") {
			return Answer{Refusal: refuse("BadToken", "expired")}
		}
		return Answer{Credentials: &Credentials{AccessKeyID: request.Token, Expiration: time.Now().Add(time.Hour)}}
	}
	body := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxBatchBody))
	if r.URL.Path == Path {
		var request Request
		err := body.Decode(&request)
		a := answer(request)
		respond(w, a.Credentials, a.Refusal)
		return w.Result(), err
	}

	var requests []Request
	var answers []Answer
	if err := body.Decode(&requests); err != nil {
		return nil, err
	}
	for _, request := range requests {
		answers = append(answers, answer(request))
	}
	err := json.NewEncoder(w).Encode(answers)
	return w.Result(), err
}

// Each of a node's pods asks once, all at the same moment. Every tenth has a bad token, which concerns no other pod.
func TestPodsThatStartTogether(t *testing.T) {
	for name, c := range map[string]struct {
		masters []string
		pods    int
		padding int           // of the bad tokens, in bytes
		within  time.Duration // botocore gives up after two seconds
	}{
		"the kubelet's default limit": {masters: []string{"new"}, pods: 110, within: time.Second},
		"the largest instances":       {masters: []string{"new"}, pods: 737, within: 2 * time.Second},
		"huge bad tokens":             {masters: []string{"new"}, pods: 110, padding: maxBody / 2, within: 2 * time.Second},
		"the first master hangs":      {masters: []string{"hung", "new"}, pods: 110, within: masterTimeout + time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			transport := &slowMasters{open: map[string]int{}}
			s := NewServer(func(context.Context) ([]string, error) { return c.masters, nil },
				func() (*http.Client, error) { return &http.Client{Transport: transport}, nil }, slog.New(slog.DiscardHandler))

			began := time.Now()
			var pods sync.WaitGroup
			for i := range c.pods {
				token, bad := fmt.Sprint("token", i), i%10 == 0
				if bad {
					token = "bad" + token + strings.Repeat("<", c.padding)
				}
				pods.Go(func() {
					got, refusal := s.lookup(t.Context(), fmt.Sprint("pod", i), token)
					if bad && (refusal == nil || refusal.Code != "BadToken") || !bad && (got == nil || got.AccessKeyID != token) {
						t.Errorf("%s: pod %d got %+v, %v", name, i, got, refusal)
					}
				})
			}
			pods.Wait()
			if took := time.Since(began); took > c.within {
				t.Errorf("%s: the last pod waited %s, want at most %s", name, took, c.within)
			}
		})
	}
}

// serveJoin puts the master behind a real join server, with its limits on connections, and points the node at it.
func (c *cluster) serveJoin(t *testing.T) {
	handlers := map[string]http.Handler{Path: c.master, BatchPath: c.master}
	server, err := join.NewServer(join.ServerOptions{Cluster: "prod", Account: "1", Partition: "aws", Region: "r", Life: time.Hour,
		STS:           &url.URL{Scheme: "http", Host: "127.0.0.1:1"}, // no node joins
		Instances:     func(context.Context, []string) (map[string]join.Instance, error) { return nil, nil },
		Tags:          func(map[string]string) (string, string, error) { return "", "", nil },
		Authority:     func(context.Context) (*pki.Authority, error) { return c.authority, nil },
		ExtraHandlers: handlers})
	if err != nil {
		t.Fatal(err)
	}
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	own := c.certificate(t, c.authority, "join", nil, pki.Server)
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(t.Context(), []net.Listener{l}, func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &own, nil }); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(serving.Wait)
	c.server.masters = func(context.Context) ([]string, error) { return []string{l.Addr().String()}, nil }
}

// A real join server answers 110 pods at the first try, and judges each token of a batch by itself.
func TestPodsThatStartTogetherOnARealServer(t *testing.T) {
	c := newCluster(t)
	var one sync.Mutex
	assume := c.master.Assume
	c.master.Assume = func(ctx context.Context, input *sts.AssumeRoleInput, _ ...func(*sts.Options)) (*sts.AssumeRoleOutput, error) {
		time.Sleep(20 * time.Millisecond)
		one.Lock()
		defer one.Unlock()
		output, err := assume(ctx, input)
		output.Credentials.SessionToken = input.RoleSessionName
		return output, err
	}
	c.serveJoin(t)

	var pods sync.WaitGroup
	for i := range 120 {
		pods.Go(func() {
			pod, node := fmt.Sprint("web-", i), "node-1"
			if i >= 110 {
				node = "node-2"
			}
			got, refusal := c.server.lookup(t.Context(), pod, "reader."+pod+"@"+node)
			served, refused := got != nil && got.Token == "shop."+pod, refusal != nil && refusal.Code == "AnotherNode"
			if served != (node == "node-1") || served == refused {
				t.Errorf("%s on %s got %+v, %v", pod, node, got, refusal)
			}
		})
	}
	pods.Wait()
}

func TestBatchLimits(t *testing.T) {
	c := newCluster(t)
	c.serveJoin(t)
	masters, _ := c.server.masters(t.Context())
	post := func(count int) error {
		client, _ := c.server.client()
		defer client.CloseIdleConnections()
		return (&queue{master: masters[0]}).post(t.Context(), client, BatchPath, make([]Request, count), new([]Answer))
	}

	if err := post(maxBatch + 1); err == nil || !strings.Contains(err.Error(), "NotUnderstood") {
		t.Errorf("too many tokens: got %v, want NotUnderstood", err)
	}
	c.as(t, c.authority, "alice", "system:masters")
	if err := post(2); err == nil || !strings.Contains(err.Error(), "NotANode") {
		t.Errorf("a person's certificate: got %v, want NotANode", err)
	}
}
