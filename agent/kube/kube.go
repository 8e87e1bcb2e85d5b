// Package kube is the agent's Kubernetes API client. It uses the kubelet's certificate on every node, and the administrator's on masters.
//
// It is built on client-go's dynamic client, because the typed clients link in the types of all APIs and add 16 MB to the agent. Get,
// List and similar functions convert to the k8s.io/api type that the caller chooses.
package kube

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"time"

	"golang.org/x/net/http/httpproxy"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// The kubeconfigs that roles write.
const (
	NodeConfig  = "/etc/kubernetes/kubelet.conf" // on every node: its own Node, and little else
	AdminConfig = "/etc/kubernetes/admin.conf"   // on masters: everything
)

// The resources that the agent uses.
var (
	Nodes      = schema.GroupVersionResource{Version: "v1", Resource: "nodes"}
	Pods       = schema.GroupVersionResource{Version: "v1", Resource: "pods"}
	Namespaces = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}
	Services   = schema.GroupVersionResource{Version: "v1", Resource: "services"}
	Secrets    = schema.GroupVersionResource{Version: "v1", Resource: "secrets"}
	ConfigMaps = schema.GroupVersionResource{Version: "v1", Resource: "configmaps"}
	Leases     = schema.GroupVersionResource{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"}
)

// requestTimeout bounds a request, but not a watch.
const requestTimeout = 15 * time.Second

// Options configures the connection to the API server. Kubeconfig is required.
type Options struct {
	Root       string // of the node's file system; "" is "/"
	Kubeconfig string // its path on the node
	Server     string // overrides the kubeconfig's server URL if not empty
	UserAgent  string
	// Dial, if not nil, replaces the default dialer, for nodes whose names this process cannot resolve.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// Client is an API server client. It reloads certificates when their files change, and is safe for concurrent use.
type Client struct {
	dynamic.Interface
	rest   *rest.RESTClient
	dryRun []string
}

// DryRun returns a client whose Apply, Write, Patch and Merge pass admission and validation, but store
// nothing. Its other methods are unchanged.
func (c *Client) DryRun() *Client {
	return &Client{Interface: c.Interface, rest: c.rest, dryRun: []string{metav1.DryRunAll}}
}

// IsDryRun reports whether the client comes from DryRun.
func (c *Client) IsDryRun() bool { return len(c.dryRun) > 0 }

// Open reads the kubeconfig. It does not connect.
func Open(o Options) (*Client, error) {
	config, err := configure(o)
	if err != nil {
		return nil, err
	}
	return New(config)
}

// Identity returns the kubeconfig's client certificate.
func Identity(o Options) (*tls.Certificate, error) {
	config, err := configure(o)
	if err == nil {
		err = rest.LoadTLSFiles(config)
	}
	if err != nil {
		return nil, err
	}
	identity, err := tls.X509KeyPair(config.CertData, config.KeyData)
	return &identity, err
}

func configure(o Options) (*rest.Config, error) {
	path := filepath.Join("/", o.Root, o.Kubeconfig)
	loaded, err := clientcmd.LoadFromFile(path)
	if err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	for _, cluster := range loaded.Clusters {
		cluster.CertificateAuthority = onNode(o.Root, cluster.CertificateAuthority)
		cluster.Server = cmp.Or(o.Server, cluster.Server)
	}
	for _, user := range loaded.AuthInfos {
		user.ClientCertificate, user.ClientKey = onNode(o.Root, user.ClientCertificate), onNode(o.Root, user.ClientKey)
	}
	config, err := clientcmd.NewDefaultClientConfig(*loaded, &clientcmd.ConfigOverrides{}).ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("kubeconfig %s: %w", path, err)
	}
	config.UserAgent, config.Dial, config.QPS, config.Burst = o.UserAgent, o.Dial, 50, 100

	// client-go follows HTTPS_PROXY. It shares no connections between clients that have a Proxy, so they get one only if they need it.
	if env := httpproxy.FromEnvironment(); config.Proxy == nil && env.HTTPSProxy+env.HTTPProxy != "" {
		config.Proxy = http.ProxyURL(nil)
	}
	return config, nil
}

func onNode(root, path string) string {
	if path == "" {
		return ""
	}
	return filepath.Join("/", root, path)
}

// New returns a client for a client-go configuration.
func New(config *rest.Config) (*Client, error) {
	objects, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("kubernetes client: %w", err)
	}
	config = dynamic.ConfigFor(config)
	config.GroupVersion = &schema.GroupVersion{}
	raw, err := rest.UnversionedRESTClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("kubernetes client: %w", err)
	}
	return &Client{Interface: objects, rest: raw}, nil
}
