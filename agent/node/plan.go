package node

import (
	"context"
	"fmt"
	"io/fs"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"rekindle/agent/apply"
	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/agent/host"
	"rekindle/agent/kube"
	"rekindle/agent/node/peer"
	"rekindle/agent/pki"
	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

// Gossips reports whether all nodes of the cluster take part in gossip.
func (n *Node) Gossips() bool {
	d := n.Config.Discovery
	return d.Mode != "route53" && d.Gossip.Members == "all"
}

// HasKubelet reports whether a plan includes a kubelet.
func HasKubelet(want *plan.Plan) bool {
	return slices.ContainsFunc(want.Units, func(u plan.Unit) bool { return u.Name == "kubelet.service" })
}

// Proxied returns the API proxy's listen address, for local clients that use the cluster's API name.
func (n *Node) Proxied() (at netip.AddrPort, ok bool) {
	server, err := url.Parse(n.Config.APIURL())
	if err != nil || server.Hostname() != peer.APIName(n.Config.Cluster) || !HasKubelet(n.Want) || n.Config.APIProxy.Mode == "off" {
		return at, false
	}
	address := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if own := n.Facts.Instance.PrivateIPv4; own.IsLoopback() { // simulated nodes that share a machine
		address = own
	}
	return netip.AddrPortFrom(address, uint16(Port(n.Config.APIURL()))), true
}

// Port returns the port of an https URL.
func Port(text string) int {
	u, err := url.Parse(text)
	if err != nil {
		return 0
	}
	n, err := strconv.Atoi(u.Port())
	if err != nil {
		return 443
	}
	return n
}

// Registers reports whether the plan has a kubelet that registers a Node.
func (n *Node) Registers() bool {
	set := n.Config.Kubelet.ExtraArgs["register-node"]
	for _, f := range n.Want.Files {
		if f.Path == kube.NodeConfig {
			return HasKubelet(n.Want) && (set == nil || *set != "false")
		}
	}
	return false
}

// OwnServer returns the URL of the API server that a plan runs on the node.
func OwnServer(want *plan.Plan) (server string, ok bool) {
	own := slices.IndexFunc(want.Certs, func(c plan.Cert) bool { return c.Path == schedulerConfig })
	if own < 0 || !slices.ContainsFunc(want.Files, func(f plan.File) bool { return f.Path == apiServerManifest }) {
		return "", false
	}
	return want.Certs[own].Kubeconfig, true
}

// SigningAuthority returns the files of the Kubernetes authority, if a plan gives the node its key.
func SigningAuthority(want *plan.Plan) (plan.Authority, bool) {
	i := slices.IndexFunc(want.Authorities, func(a plan.Authority) bool { return a.Name == pki.Kubernetes && a.Key != "" })
	if i < 0 {
		return plan.Authority{}, false
	}
	return want.Authorities[i], true
}

// digests returns the sha256 of each object in the manifest. It is empty if nothing was published.
func (n *Node) digests() map[string]string {
	digests := map[string]string{}
	for _, object := range n.Objects.Manifest().Objects {
		digests[object.Path] = object.SHA256
	}
	return digests
}

// AuthorityFiles maps each CA to its public file on masters.
var AuthorityFiles = map[string]string{
	pki.Kubernetes:     "/etc/kubernetes/pki/ca.crt",
	pki.Etcd:           "/etc/kubernetes/pki/etcd/ca.crt",
	pki.FrontProxy:     "/etc/kubernetes/pki/front-proxy-ca.crt",
	pki.ServiceAccount: "/etc/kubernetes/pki/sa.pub",
}

// ResolveConfig adds the cluster and role from the tags to the configuration. It fails if they conflict or the result is incomplete.
func ResolveConfig(cfg config.Config, observed facts.Facts) (config.Config, error) {
	if observed.Tags.Role != "" {
		cfg.Role = observed.Tags.Role
	}
	switch tagged := observed.Tags.Cluster; {
	case cfg.Cluster == "":
		cfg.Cluster = tagged
	case tagged != "" && tagged != cfg.Cluster:
		return cfg, reasons.Fail(reasons.ConfigInvalid, "correct the tag, or `cluster` in the configuration",
			fmt.Errorf("the tags say that this is a node of cluster %s, the configuration says %s", tagged, cfg.Cluster))
	}
	if err := cfg.Complete().Err(); err != nil {
		return cfg, reasons.Fail(reasons.ConfigInvalid, "", err)
	}
	return cfg, nil
}

// Overlaps returns a warning for each cluster network that overlaps the VPC. Such clusters work as long as nothing needs the addresses
// that pods or Services shadow.
func Overlaps(cfg *config.Config, observed facts.Facts) config.Problems {
	problems := cfg.Overlaps(observed.Instance.VPCCIDRs)
	for i := range problems {
		problems[i].Warning = true
	}
	return problems
}

// WriteDurably writes and flushes a file, creating its parent directories.
func WriteDurably(ctx context.Context, machine *host.Host, name string, data []byte, mode fs.FileMode) error {
	if err := machine.MkdirAll(path.Dir(name)); err != nil {
		return err
	}
	_, err := machine.Write(ctx, apply.File{Path: name, Mode: plan.Mode(mode), Content: data})
	return err
}

// NeedsVolume reports whether a node with this plan needs the volume. Nodes without members of etcd need none in its directory.
func NeedsVolume(want *plan.Plan, v config.EBSVolume) bool {
	return len(want.Etcd) > 0 || !strings.HasPrefix(v.Path+"/", "/var/lib/etcd/")
}
