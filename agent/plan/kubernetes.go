package plan

import (
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"rekindle/agent/config"
	"rekindle/agent/plan/encryption"
	"rekindle/roles"
)

// KubernetesFor returns the settings of Kubernetes that count on a role's nodes.
func KubernetesFor(role roles.Role, k config.Kubernetes) config.Kubernetes {
	if hasControlPlane(role) && !k.APIServer.Disabled {
		return k
	}
	return k.OnNodes()
}

func hasControlPlane(role roles.Role) bool {
	return slices.ContainsFunc(role.Files, func(f roles.File) bool { return f.Path == apiServerManifest })
}

// kubernetes derives the cluster's template data.
func (m *maker) kubernetes() Kubernetes {
	c, node, controlPlane := m.config, m.data.Node, m.data.controlPlane
	k := Kubernetes{Version: strings.TrimPrefix(c.Kubernetes.Version, "v"), APIPort: 6443}
	v, err := version.ParseSemantic(k.Version)
	switch {
	case err != nil:
		m.fail(problem("kubernetes.version", "%q is not a version: write it like %s", c.Kubernetes.Version, config.ExampleVersion))
	// config.Load asks for tryMinor. A node that must stay on the tried minor also plans publications from before that setting.
	case v.Major() != 1 || v.Minor() < config.OldestMinor || v.Minor() > config.NewestMinor+1:
		m.fail(problem("kubernetes.version", "%s is not between 1.%d and 1.%d: use a known minor, or another agent",
			k.Version, config.OldestMinor, config.NewestMinor))
	default:
		k.Minor = int(v.Minor())
	}
	if k.Minor > config.NewestMinor {
		m.warn("kubernetes.version: this agent does not know Kubernetes 1.%d, and configures it like 1.%d", k.Minor, config.NewestMinor)
	}

	k.APIEndpoint = c.APIURL()
	if u, err := url.Parse(k.APIEndpoint); err != nil || u.Scheme != "https" || u.Hostname() == "" {
		m.fail(problem("kubernetes.apiEndpoint", "%q is not an API server URL: write https://<host>:<port>", k.APIEndpoint))
	}
	if arg := c.Kubernetes.APIServer.ExtraArgs["secure-port"]; arg != nil {
		k.APIPort, err = strconv.Atoi(*arg)
		if err != nil || k.APIPort < 1 || k.APIPort > 65535 {
			m.fail(problem("kubernetes.apiServer.extraArgs.secure-port", "%q is not a port", *arg))
		}
	}
	k.LocalEndpoint = "https://" + hostPort(node.IP, k.APIPort)
	k.Server = k.APIEndpoint
	if controlPlane {
		k.Server = k.LocalEndpoint // the local API server is never older than this kubelet
	}
	var gates []string
	for _, name := range keys(c.Kubernetes.FeatureGates) {
		gates = append(gates, name+"="+strconv.FormatBool(c.Kubernetes.FeatureGates[name]))
	}
	k.FeatureGates = strings.Join(gates, ",")
	k.DNSAddresses = dnsAddresses(c.Kubernetes)
	k.ServerNames = apiServerNames(c, node, m.in.Facts.Instance, k.APIEndpoint)
	k.AuthenticatorURL = "https://" + hostPort(node.IP, c.Join.Port) + "/v1/tokenreview"
	k.PodIdentityURL = "http://" + PodIdentity(c).String() + "/v1/credentials"
	if i := slices.IndexFunc(c.Kubernetes.EncryptionKeys, func(key string) bool { return key != config.Unencrypted }); i >= 0 && !c.Kubernetes.APIServer.Disabled {
		k.KMSKey = c.Kubernetes.EncryptionKeys[i]
	}
	k.Encrypts = k.KMSKey != "" || c.Kubernetes.EncryptionConfig != "" && !c.Kubernetes.APIServer.Disabled
	k.AnonymousHealth = anonymousHealth(c.Kubernetes.APIServer)
	// Pods with VPC addresses need no per-node CIDRs.
	k.NodeCIDRs = !c.Node.ENIPods && len(c.Kubernetes.PodCIDRs) > 0
	if controlPlane && len(c.Kubernetes.ServiceCIDRs) > 0 {
		service, err := netip.ParsePrefix(c.Kubernetes.ServiceCIDRs[0])
		nodeIP, errIP := netip.ParseAddr(node.IP)
		if err == nil && errIP == nil && service.Addr().Is4() != nodeIP.Is4() {
			m.fail(problem("kubernetes.serviceCIDRs[0]", "%s is not in the IP family of the node's address %s, and the API "+
				"server would not start: put the other first, or set node.ipFamily", service, nodeIP))
		}
	}
	return k
}

// EncryptionConfigPath is the API server's EncryptionConfiguration.
const EncryptionConfigPath = "/etc/kubernetes/encryption/config.yaml"

// encryptionConfig puts the file that the cluster has brought with it in the place of the role's.
func (m *maker) encryptionConfig() {
	k, at := m.config.Kubernetes, m.find(EncryptionConfigPath)
	if k.EncryptionConfig == "" || at < 0 {
		return
	}

	f := &m.plan.Files[at]
	f.Content, f.From = "", k.EncryptionConfig
	switch {
	case m.data.Kubernetes.KMSKey == "":
	case k.EncryptionKeys[0] == config.Unencrypted:
		f.KMS = encryption.Last
	default:
		f.KMS = encryption.First
	}
}

// dnsAddresses returns the clusterDNS addresses that a Service can use. It skips others, such as a node-local cache.
func dnsAddresses(k config.Kubernetes) (addresses []string) {
	for _, text := range k.ServiceCIDRs {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			continue // already reported by config.Load
		}
		i := slices.IndexFunc(k.ClusterDNS, func(text string) bool {
			address, err := netip.ParseAddr(text)
			return err == nil && network.Contains(address)
		})
		if i >= 0 {
			addresses = append(addresses, k.ClusterDNS[i])
		}
	}
	return addresses
}

// anonymousHealth reports whether the API server's authentication file can limit anonymous requests to health endpoints. The file
// conflicts with operator flags that configure the same things (kubeapiserver/options, Validate and ToAuthenticationConfig).
func anonymousHealth(apiServer config.Component) bool {
	extra := map[string]*string{}
	maps.Copy(extra, apiServer.ExtraArgs)
	for name := range apiServer.RepeatedArgs {
		extra[name] = new(string)
	}

	for name, value := range extra {
		switch {
		case name == "authentication-config", name == "anonymous-auth":
			return false
		case strings.HasPrefix(name, "oidc-") && value != nil:
			return false
		}
	}
	return true
}

// PodIdentity returns the address at which every node's agent serves pod credentials. It is the IP that EKS uses, one of the few to which
// the AWS SDKs send a token without TLS.
func PodIdentity(c *config.Config) netip.AddrPort {
	if c.Node.IPFamily == "ipv6" {
		return netip.MustParseAddrPort("[fd00:ec2::23]:3990")
	}
	return netip.MustParseAddrPort("169.254.170.23:3990")
}
