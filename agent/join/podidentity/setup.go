package podidentity

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/vishvananda/netlink"
	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/config"
	"rekindle/agent/join"
	"rekindle/agent/join/certs"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/node/peer"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/internal/sleep"
)

var tokenReviews = schema.GroupVersionResource{Group: "authentication.k8s.io", Version: "v1", Resource: "tokenreviews"}

// Settings are what a node's server takes from the configuration.
type Settings struct {
	Cluster  string
	Listen   netip.AddrPort
	Masters  []string // discovery.masters
	JoinPort int
}

// SettingsOf returns a node's settings, and whether it has pods that may have a role.
func SettingsOf(n *node.Node) (s Settings, needed bool) {
	c := &n.Config
	if len(c.Access.Pods) == 0 || !node.HasKubelet(n.Want) {
		return s, false
	}
	return Settings{Cluster: c.Cluster, Listen: plan.PodIdentity(c), Masters: c.Discovery.Masters, JoinPort: c.Join.Port}, true
}

// Run serves the pods of this node until ctx ends. A simulated node, whose root is a directory, shares the machine's network and has
// no pods.
func Run(ctx context.Context, b *node.Base, cloud node.Cloud, s Settings) {
	if b.Host.Simulated() {
		return
	}

	listed := certs.Masters(cloud.Records, s.Masters, s.JoinPort)
	server := NewServer(func(ctx context.Context) ([]string, error) {
		peers, _, _ := b.Others.Get()
		if live := liveMasters(peers, s.JoinPort); len(live) > 0 {
			return live, nil
		}
		return listed(ctx)
	}, func() (*http.Client, error) { return client(b, s.Cluster) }, b.Logger)

	for {
		l, err := listen(ctx, s.Listen)
		if err == nil {
			b.Logger.Info("serving credentials to pods", "address", s.Listen)
			err = server.Serve(ctx, l)
		}
		if ctx.Err() != nil {
			return
		}
		b.Logger.Error("no credentials for pods: the server is not running", "error", err)
		if sleep.For(ctx, node.RetryPause) != nil {
			return
		}
	}
}

// liveMasters returns the join servers of the masters that discovery sees, in random order. The seeds would need S3, and still list dead masters.
func liveMasters(peers []peer.Status, port int) (addresses []string) {
	for _, i := range rand.Perm(len(peers)) {
		if p := peers[i]; p.IsLive() && p.APIPort != 0 && len(p.Addresses) > 0 {
			addresses = append(addresses, net.JoinHostPort(p.Addresses[0].String(), strconv.Itoa(port)))
		}
	}
	return addresses
}

// listen adds the address to the loopback interface, where it stays, and listens on it.
func listen(ctx context.Context, at netip.AddrPort) (net.Listener, error) {
	loopback, err := netlink.LinkByName("lo")
	if err != nil {
		return nil, fmt.Errorf("lo: %w", err)
	}
	own := net.IPNet{IP: at.Addr().AsSlice(), Mask: net.CIDRMask(at.Addr().BitLen(), at.Addr().BitLen())}
	if err := netlink.AddrReplace(loopback, &netlink.Addr{IPNet: &own}); err != nil {
		return nil, fmt.Errorf("lo: address %s: %w", at.Addr(), err)
	}
	return new(net.ListenConfig).Listen(ctx, "tcp", at.String())
}

// client connects to masters with the kubelet's certificate. It uses no proxy, because masters are in the VPC.
func client(b *node.Base, cluster string) (*http.Client, error) {
	own, err := kube.Identity(kube.Options{Root: b.Host.Root(), Kubeconfig: kube.NodeConfig})
	if err != nil {
		return nil, err
	}
	trusted, err := b.Host.Read(node.AuthorityFiles[pki.Kubernetes])
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(trusted) {
		return nil, errors.New("the cluster's CA has no certificate")
	}
	return &http.Client{Transport: &http.Transport{
		DialContext:     (&net.Dialer{Timeout: 2 * time.Second}).DialContext,
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: join.ServerName(cluster), Certificates: []tls.Certificate{*own}, MinVersion: tls.VersionTLS12},
	}}, nil
}

// MasterSettings are what a master's handler takes from the configuration and the plan.
type MasterSettings struct {
	Cluster string
	Roles   []config.PodRole
	API     node.API
}

// ForMaster returns a master's handler for Path, or nil if no service account has a role.
func ForMaster(b *node.Base, cloud node.Cloud, s MasterSettings, authorities func(context.Context) ([]*x509.Certificate, error)) http.Handler {
	if len(s.Roles) == 0 {
		return nil
	}
	return &Master{Cluster: s.Cluster, Roles: s.Roles, Authorities: authorities, Logger: b.Logger, Assume: cloud.Clients.STS().AssumeRole,
		Review: func(ctx context.Context, spec authentication.TokenReviewSpec) (authentication.TokenReviewStatus, error) {
			client, err := b.Client(s.API, kube.AdminConfig)
			if err != nil {
				return authentication.TokenReviewStatus{}, err
			}
			review, err := kube.Write(ctx, client, tokenReviews, &authentication.TokenReview{
				TypeMeta: metav1.TypeMeta{APIVersion: "authentication.k8s.io/v1", Kind: "TokenReview"}, Spec: spec})
			if err != nil {
				return authentication.TokenReviewStatus{}, err
			}
			return review.Status, nil
		}}
}
