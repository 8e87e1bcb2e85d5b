package plan

import (
	"net/netip"
	"strconv"

	"rekindle/agent/config"
	"rekindle/agent/facts"
)

// Data is the input of templates. A test checks that docs/reference/roles.md describes every field.
type Data struct {
	Cluster string
	Role    string
	// Env is what /etc/rekindle/env holds, by name.
	Env map[string]string
	// ProxyEnv is what /etc/rekindle/proxy.env holds. It is empty without the setting `proxy`.
	ProxyEnv   map[string]string
	Node       Node
	Kubernetes Kubernetes
	Etcd       EtcdData
	// Images are the paths of the image archives among the plan's assets.
	Images []string
	// Sysctls and Modules come from the configuration.
	Sysctls map[string]string
	Modules []string

	Instance facts.Instance
	Machine  facts.Machine
	Config   config.Config

	controlPlane bool // the role runs an API server
}

// Node is the node as Kubernetes knows it.
type Node struct {
	Name       string
	IP         string   // the first of IPs
	IPs        []string // in the order of the IP families
	IPv6       bool     // the node has IPv6 traffic
	Loopback   bool     // a test setup: several nodes share a host
	ProviderID string
	PodNetwork string // "vpc", "overlay" or "none"
	MaxPods    int
	Labels     map[string]string
	Taints     []config.Taint
	// RestartPause caps the kubelet's crash loop backoff. "" keeps the default of five minutes.
	RestartPause string
	// CriticalShutdown is the part of the kubelet's shutdown that is kept for critical pods. It is "" if the kubelet must have no such period.
	CriticalShutdown string
	// KubeReserved holds the quantities, by resource, reserved for the kubelet, the runtime and the system.
	KubeReserved map[string]string
}

// Kubernetes is the cluster as this node sees it.
type Kubernetes struct {
	Version string // without "v"
	Minor   int
	// APIEndpoint is the cluster's API server URL and LocalEndpoint the URL of this node's API server. Server is whichever of the two
	// this node's kubelet and kube-proxy use.
	APIEndpoint   string
	LocalEndpoint string
	Server        string
	APIPort       int
	// FeatureGates is in flag syntax: "A=true,B=false".
	FeatureGates string
	// NodeCIDRs is true if the controller manager gives every node a part of the pod network.
	NodeCIDRs bool
	// DNSAddresses are the kubernetes.clusterDNS entries that the DNS Service can use, at most one per IP family.
	DNSAddresses []string
	// ServerNames are the subject alternative names of this node's API server certificate.
	ServerNames []string
	// AuthenticatorURL is the agent's webhook, which the API server calls to authenticate IAM identities.
	AuthenticatorURL string
	// PodIdentityURL is the agent's endpoint from which AWS SDKs in pods get their role's credentials.
	PodIdentityURL string
	// KMSKey is the KMS key that the API server uses for Secrets in etcd, or "" if it uses none.
	KMSKey string
	// Encrypts is set if the API server has an EncryptionConfiguration: for KMSKey, or from kubernetes.encryptionConfig.
	Encrypts bool
	// AnonymousHealth limits unauthenticated requests to the API server's health endpoints. It is false if the operator's flags
	// configure authentication.
	AnonymousHealth bool
}

// EtcdData is etcd as this node sees it.
type EtcdData struct {
	// Local is true if this node runs etcd members.
	Local bool
	// RunAs is "pod" or "unit".
	RunAs    string
	Version  string
	Image    string
	Clusters []EtcdCluster
	// Servers and EventServers are what an API server on this node connects to; EventServers is empty when events
	// have no cluster of their own.
	Servers      []string
	EventServers []string
	// ServerNames are the subject alternative names of this node's etcd certificates.
	ServerNames []string
	Plaintext   bool
}

// EtcdCluster is one etcd cluster's member on this node.
type EtcdCluster struct {
	Name        string
	DataDir     string
	ConfigPath  string
	ClientPort  int
	PeerPort    int
	MetricsPort int
	MetricsHost string
	CPU         string // the request of its pod
	// Digest changes with the member's configuration, which restarts its pod or unit.
	Digest string
}

// hostPort joins host and port for a URL, with brackets around IPv6.
func hostPort(host string, port int) string {
	if addr, err := netip.ParseAddr(host); err == nil {
		return netip.AddrPortFrom(addr, uint16(port)).String()
	}
	return host + ":" + strconv.Itoa(port)
}
