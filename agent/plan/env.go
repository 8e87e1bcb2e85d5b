package plan

import (
	"maps"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// environment returns the variables of /etc/rekindle/env. Existing boot scripts rely on the names listed first. A variable without a
// value on this node is set but empty, so that scripts can test it under `set -u`.
func environment(d *Data) map[string]string {
	i := d.Instance
	env := map[string]string{
		"MASTER_IP":          masterIP(d),
		"PRIVATE_IP":         addr(i.PrivateIPv4),
		"PUBLIC_IP":          addr(i.PublicIPv4),
		"INSTANCE_ID":        i.ID,
		"AVAIL_ZONE":         i.Zone,
		"REGION":             i.Region,
		"API_ENDPOINT":       d.Kubernetes.APIEndpoint,
		"ENVIRONMENT":        d.Config.Environment,
		"KUBERNETES_VERSION": d.Kubernetes.Version,
		"ZONE_ID":            d.Config.Discovery.ZoneID,

		"ETCD_VERSION":          d.Etcd.Version,
		"ETCD_CLUSTERS":         strings.Join(d.Config.Etcd.Clusters, ","),
		"ETCD_ENDPOINTS":        strings.Join(d.Etcd.Servers, ","),
		"ETCD_EVENTS_ENDPOINTS": strings.Join(d.Etcd.EventServers, ","),

		"CLUSTER":    d.Cluster,
		"ROLE":       d.Role,
		"NODE_NAME":  d.Node.Name,
		"NODE_IP":    d.Node.IP,
		"PARTITION":  i.Partition,
		"DNS_SUFFIX": i.DNSSuffix,
	}
	if keys := d.Config.Kubernetes.EncryptionKeys; d.controlPlane && len(keys) > 0 {
		env["SECRETS_KMS_KEYS"] = strings.Join(keys, ",")
	}
	maps.Copy(env, d.Config.Env)
	return env
}

// masterIP returns a master's address without using discovery: the node's own on a master, otherwise a configured one, or "".
func masterIP(d *Data) string {
	if d.controlPlane {
		return d.Node.IP
	}
	candidates := slices.Clone(d.Config.Discovery.Masters)
	if u, err := url.Parse(d.Kubernetes.APIEndpoint); err == nil {
		candidates = append(candidates, u.Hostname())
	}
	for _, c := range candidates {
		if a, err := netip.ParseAddr(c); err == nil {
			return a.String()
		}
		if a, err := netip.ParseAddrPort(c); err == nil {
			return a.Addr().String()
		}
	}
	return ""
}

func addr(a netip.Addr) string {
	if !a.IsValid() {
		return ""
	}
	return a.String()
}

var needsNoQuotes = regexp.MustCompile(`^[A-Za-z0-9_@%+=:,./-]*$`)

// envQuote quotes a value so that a shell and systemd's EnvironmentFile= read the same. Within double quotes both
// let a backslash escape exactly these four characters (systemd.exec(5), POSIX shell 2.2.3).
func envQuote(value string) string {
	if needsNoQuotes.MatchString(value) {
		return value
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, `$`, `\$`, "`", "\\`").Replace(value) + `"`
}

// proxyVariables are the variables that send requests through a proxy, as Go's programs and curl read them.
var proxyVariables = []string{"HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "http_proxy", "https_proxy", "all_proxy"}

var noProxyVariables = []string{"NO_PROXY", "no_proxy"}

// envWithNoProxy returns the configured env. If that sets a proxy, it adds cluster-internal destinations to NO_PROXY: a kubelet that
// contacts the API server through a proxy gets no response, or a login page.
func envWithNoProxy(d *Data) map[string]string {
	env := d.Config.Env
	if !slices.ContainsFunc(proxyVariables, func(name string) bool { return env[name] != "" }) {
		return env
	}
	env = maps.Clone(env)
	names := []string{"NO_PROXY"}
	if _, lower := env["no_proxy"]; lower {
		names = []string{"no_proxy"}
		if _, both := env["NO_PROXY"]; both {
			names = append(names, "NO_PROXY")
		}
	}
	for _, name := range names {
		all := strings.FieldsFunc(env[name], func(r rune) bool { return r == ',' || r == ' ' })
		if slices.Contains(all, "*") {
			continue
		}
		for _, host := range noProxyHosts(d) {
			if !slices.Contains(all, host) {
				all = append(all, host)
			}
		}
		env[name] = strings.Join(all, ",")
	}
	return env
}

// noProxyHosts returns the cluster-internal and instance-local names and networks.
func noProxyHosts(d *Data) []string {
	all := []string{"localhost", "127.0.0.0/8", "::1", "169.254.169.254", "fd00:ec2::254", ".internal." + d.Cluster, ".svc", "." + d.Config.Kubernetes.ClusterDomain}
	if u, err := url.Parse(d.Kubernetes.APIEndpoint); err == nil && u.Hostname() != "" {
		all = append(all, u.Hostname())
	}
	for _, network := range d.Instance.VPCCIDRs {
		all = append(all, network.String())
	}
	return append(all, slices.Concat(d.Config.Kubernetes.ServiceCIDRs, d.Config.Kubernetes.PodCIDRs)...)
}
