package verify

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	authentication "k8s.io/api/authentication/v1"

	"rekindle/test/lab/node"
)

// Kubelet sends SelfSubjectReviews to an API server. Like a node's kubelet, it uses the node's certificate, resolves the kubeconfig's
// server name in the node's hosts file, and keeps the connection open. It is not safe for concurrent use.
type Kubelet struct {
	node    *node.Node
	user    string // the certificate's common name
	server  string
	http    *http.Client
	connect func(ctx context.Context, network, address string) (net.Conn, error)
	dialled atomic.Int64
}

// NewKubelet reads the node's kubeconfig and certificate. It does not connect yet.
func NewKubelet(n *node.Node) (*Kubelet, error) {
	c, err := readClient(n, "/etc/kubernetes/kubelet.conf")
	if err != nil {
		return nil, fmt.Errorf("%s: /etc/kubernetes/kubelet.conf: %w", n.ID, err)
	}
	own, err := x509.ParseCertificate(c.certificate.Certificate[0])
	if err != nil {
		return nil, fmt.Errorf("%s: the kubelet's certificate: %w", n.ID, err)
	}
	k := &Kubelet{node: n, user: own.Subject.CommonName, server: c.server, http: c.https(""), connect: new(net.Dialer).DialContext}
	transport := k.http.Transport.(*http.Transport)
	transport.DisableKeepAlives, transport.DialContext = false, k.dial
	return k, nil
}

func (k *Kubelet) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	hosts, err := os.ReadFile(k.node.Path("/etc/hosts"))
	if err != nil {
		return nil, err
	}
	addresses := addressesOf(hosts, k.server)
	if net.ParseIP(k.server) != nil { // a master's kubelet names its own API server
		addresses = []string{k.server}
	}
	if len(addresses) == 0 {
		return nil, fmt.Errorf("/etc/hosts has no %s", k.server)
	}
	k.dialled.Add(1)
	return k.connect(ctx, network, net.JoinHostPort(addresses[0], "6443"))
}

// Through sets the dial function, to connect from another network, and replaces the default request timeout of 5 s.
func (k *Kubelet) Through(connect func(ctx context.Context, network, address string) (net.Conn, error), patience time.Duration) {
	k.connect, k.http.Timeout = connect, patience
}

// Connections returns the number of connection attempts so far.
func (k *Kubelet) Connections() int { return int(k.dialled.Load()) }

// Disconnect closes the connection. The next Ask opens a new one.
func (k *Kubelet) Disconnect() { k.http.CloseIdleConnections() }

// Occupy opens an extra connection and leaves it idle.
func (k *Kubelet) Occupy(ctx context.Context) (io.Closer, error) {
	defer k.dialled.Add(-1)
	return k.dial(ctx, "tcp", "")
}

// Ask returns the names and addresses in the certificate of the API server that answered. It fails if the server authenticates the kubelet
// as another user or does not answer in time.
func (k *Kubelet) Ask(ctx context.Context) (server []string, err error) {
	body := strings.NewReader(`{"apiVersion":"authentication.k8s.io/v1","kind":"SelfSubjectReview"}`)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost,
		"https://"+k.server+"/apis/authentication.k8s.io/v1/selfsubjectreviews", body)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := k.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var review authentication.SelfSubjectReview
	err = json.NewDecoder(response.Body).Decode(&review)
	_, rest := io.Copy(io.Discard, response.Body) // drain the body so the connection is reused
	if err := errors.Join(err, rest); err != nil {
		return nil, fmt.Errorf("%s: %w", response.Status, err)
	}
	if got := review.Status.UserInfo.Username; got != k.user {
		return nil, fmt.Errorf("%s: authenticated as %q, want %q", response.Status, got, k.user)
	}
	certificate := response.TLS.PeerCertificates[0]
	server = certificate.DNSNames
	for _, address := range certificate.IPAddresses {
		server = append(server, address.String())
	}
	return server, nil
}
