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
	"path/filepath"
	"strconv"
	"time"

	"github.com/vishvananda/netlink"
	authentication "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"rekindle/agent/discovery"
	"rekindle/agent/join"
	"rekindle/agent/kube"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/sleep"
)

var tokenReviews = schema.GroupVersionResource{Group: "authentication.k8s.io", Version: "v1", Resource: "tokenreviews"}

// Start serves the pods of this node, if any service account has a role. A simulated node, whose root is a directory, shares the
// machine's network and has no pods.
func Start(b *node.Base, n *node.Node, masters func(context.Context) ([]string, error)) {
	if len(n.Config.Access.Pods) == 0 || filepath.Clean(b.Host.Root()) != "/" {
		return
	}
	server := NewServer(func(ctx context.Context) ([]string, error) {
		peers, _, _ := b.Others.Get()
		if live := liveMasters(peers, n.Config.Join.Port); len(live) > 0 {
			return live, nil
		}
		return masters(ctx)
	}, func() (*http.Client, error) { return client(b, n) }, b.Logger)
	at := plan.PodIdentity(&n.Config)
	b.Spawn(func(ctx context.Context) {
		for {
			l, err := listen(ctx, at)
			if err == nil {
				b.Logger.Info("serving credentials to pods", "address", at)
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
	})
}

// liveMasters returns the join servers of the masters that discovery sees, in random order. The seeds would need S3, and still list dead masters.
func liveMasters(peers []discovery.PeerStatus, port int) (addresses []string) {
	for _, i := range rand.Perm(len(peers)) {
		if peer := peers[i]; peer.IsLive() && peer.APIPort != 0 && len(peer.Addresses) > 0 {
			addresses = append(addresses, net.JoinHostPort(peer.Addresses[0].String(), strconv.Itoa(port)))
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
func client(b *node.Base, n *node.Node) (*http.Client, error) {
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
		return nil, errors.New("the cluster's authority has no certificate")
	}
	return &http.Client{Transport: &http.Transport{
		DialContext:     (&net.Dialer{Timeout: 2 * time.Second}).DialContext,
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: join.ServerName(n.Config.Cluster), Certificates: []tls.Certificate{*own}, MinVersion: tls.VersionTLS12},
	}}, nil
}

// ForMaster returns a master's handler for Path, or nil if no service account has a role.
func ForMaster(b *node.Base, n *node.Node, authorities func(context.Context) ([]*x509.Certificate, error)) http.Handler {
	if len(n.Config.Access.Pods) == 0 {
		return nil
	}
	return &Master{Cluster: n.Config.Cluster, Roles: n.Config.Access.Pods, Authorities: authorities, Logger: b.Logger, Assume: n.Clients.STS().AssumeRole,
		Review: func(ctx context.Context, spec authentication.TokenReviewSpec) (authentication.TokenReviewStatus, error) {
			client, err := b.Client(n, kube.AdminConfig)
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
