package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	authentication "k8s.io/api/authentication/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"rekindle/agent/kube/kubetest"
	"rekindle/test/lab/standin/root"
)

// apiServer stands in for the kube-apiserver static pod. It takes its address, serving certificate and client CA from the pod's flags, and
// identifies clients by their certificates. It connects to etcd with the pod's client certificate. Objects are kept in memory, and masters
// share them only if root.SharedAPI names a server.
type apiServer struct {
	flags   map[string]string
	etcd    []string
	objects *kubetest.Server
	storage func() (*clientv3.Client, error) // connects once, and lasts as long as the pod
}

const apiServerPod = "kube-apiserver"

// newAPIServer reads the pod's flags.
func newAPIServer(pod *v1.Pod) (*apiServer, error) {
	s := &apiServer{flags: map[string]string{}, objects: kubetest.NewServer()}
	container := pod.Spec.Containers[0]
	for _, arg := range slices.Concat(container.Command, container.Args) {
		if name, value, ok := strings.Cut(strings.TrimPrefix(arg, "--"), "="); ok && strings.HasPrefix(arg, "--") {
			s.flags[name] = value
		}
	}
	for _, name := range []string{"advertise-address", "secure-port", "client-ca-file", "tls-cert-file", "tls-private-key-file", "etcd-servers"} {
		if s.flags[name] == "" {
			return nil, fmt.Errorf("static pod %s: no --%s", pod.Name, name)
		}
	}
	s.etcd = strings.Split(s.flags["etcd-servers"], ",")
	return s, nil
}

// certificateFlags name files without which the real API server exits.
var certificateFlags = strings.Fields(`
	client-ca-file etcd-cafile etcd-certfile etcd-keyfile kubelet-certificate-authority kubelet-client-certificate kubelet-client-key
	proxy-client-cert-file proxy-client-key-file requestheader-client-ca-file tls-cert-file tls-private-key-file
`)

// start answers until stop is called.
func (s *apiServer) start() (stop func(), err error) {
	for _, name := range certificateFlags {
		if _, err := os.Stat(root.Path(s.flags[name])); err != nil && s.flags[name] != "" {
			return nil, fmt.Errorf("open %s: %w", s.flags[name], errors.Unwrap(err))
		}
	}

	address := net.JoinHostPort(s.flags["advertise-address"], s.flags["secure-port"])
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", answerOK)
	mux.HandleFunc("GET /readyz", s.ready)
	mux.HandleFunc("POST /apis/authentication.k8s.io/v1/selfsubjectreviews", s.whoAmI)
	mux.HandleFunc("/api/", s.serveObjects)
	mux.HandleFunc("/apis/", s.serveObjects)
	s.serveConfigMaps(mux)

	life, end := context.WithCancel(context.Background())
	s.storage = sync.OnceValues(func() (*clientv3.Client, error) { return s.dial(life, s.etcd[0]) })
	stopServing, err := serveTLS("stand-in API server", address, pair{s.flags["tls-cert-file"], s.flags["tls-private-key-file"]},
		s.flags["client-ca-file"], mux)
	if err != nil {
		end()
		return nil, err
	}
	return func() { stopServing(); end() }, nil
}

// ready reads from every etcd server, as the real one's check does.
func (s *apiServer) ready(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
	defer cancel()
	var errs []error
	for _, server := range s.etcd {
		errs = append(errs, s.read(ctx, server))
	}
	if err := errors.Join(errs...); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	fmt.Fprint(w, "ok")
}

func (s *apiServer) read(ctx context.Context, server string) error {
	client, err := s.dial(ctx, server)
	if err == nil {
		_, err = client.Get(ctx, "/registry/health")
	}
	if err != nil {
		return fmt.Errorf("etcd %s: %w", server, err)
	}
	return nil
}

// dial returns a client that is closed when ctx ends. Like the real one, it reads its certificate for each connection.
func (s *apiServer) dial(ctx context.Context, server string) (*clientv3.Client, error) {
	options := clientv3.Config{Endpoints: []string{server}, Context: ctx, DialTimeout: 3 * time.Second,
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(dialRedirected)}}
	if strings.HasPrefix(server, "https:") {
		roots, err := readPool(s.flags["etcd-cafile"])
		if err != nil {
			return nil, err
		}
		own := pair{s.flags["etcd-certfile"], s.flags["etcd-keyfile"]}
		options.TLS = &tls.Config{RootCAs: roots, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own.load() }}
	}

	client, err := clientv3.New(options)
	if err == nil {
		context.AfterFunc(ctx, func() { _ = client.Close() })
	}
	return client, err
}

// dialRedirected stands in for the packet filter, which simulated nodes share.
func dialRedirected(ctx context.Context, address string) (net.Conn, error) {
	host, port, _ := net.SplitHostPort(address) // the dial reports a bad address
	if to, err := os.ReadFile(root.Path("/run/rekindle/redirect-" + port)); err == nil {
		address = net.JoinHostPort(host, string(to))
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// whoAmI answers a SelfSubjectReview: the user and groups that the client's certificate stands for
// (https://kubernetes.io/docs/reference/access-authn-authz/authentication/#self-subject-review).
func (s *apiServer) whoAmI(w http.ResponseWriter, r *http.Request) {
	if len(r.TLS.VerifiedChains) == 0 {
		http.Error(w, "Unauthorized", http.StatusUnauthorized)
		return
	}
	subject := r.TLS.VerifiedChains[0][0].Subject
	review := authentication.SelfSubjectReview{
		TypeMeta: metav1.TypeMeta{APIVersion: "authentication.k8s.io/v1", Kind: "SelfSubjectReview"},
		Status: authentication.SelfSubjectReviewStatus{UserInfo: authentication.UserInfo{
			Username: subject.CommonName, Groups: append(slices.Clone(subject.Organization), "system:authenticated"),
		}},
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(http.StatusCreated)
	if err := json.NewEncoder(w).Encode(review); err != nil {
		say("self subject review: %v", err)
	}
}

// serveObjects serves clients that have a certificate. A kubelet's first request registers its Node as Ready, since no pods run here that
// could show otherwise.
func (s *apiServer) serveObjects(w http.ResponseWriter, r *http.Request) {
	if len(r.TLS.VerifiedChains) == 0 {
		http.Error(w, "Unauthorized", http.StatusUnauthorized)
		return
	}
	user := r.TLS.VerifiedChains[0][0].Subject.CommonName
	if shared, err := os.ReadFile(root.Path(root.SharedAPI)); err == nil {
		forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: string(shared)})
		forward.FlushInterval = -1 // for watches
		r.Header.Set(root.UserHeader, user)
		forward.ServeHTTP(w, r)
		return
	}

	name, isNode := strings.CutPrefix(user, "system:node:")
	if at := "api/v1/nodes/" + name; isNode && !s.objects.Has(at) {
		node := v1.Node{Status: v1.NodeStatus{Conditions: []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionTrue, Reason: "StandIn"}}}}
		if err := s.objects.Set(at, node); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
	}
	s.objects.ServeHTTP(w, r)
}

// pair is a certificate and its key on the node.
type pair struct{ certificate, key string }

func (p pair) load() (*tls.Certificate, error) {
	c, err := tls.LoadX509KeyPair(root.Path(p.certificate), root.Path(p.key))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.certificate, err)
	}
	return &c, nil
}
