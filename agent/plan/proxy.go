package plan

import (
	"maps"
	"net/url"
	"slices"
	"strings"
)

// proxyCADir has the certificates of proxy.ca. The machine's own directories stay as they are, so removing the setting ends the trust.
const proxyCADir = "/etc/rekindle/proxy-ca"

// certDirVariable names the directories whose certificates Go trusts.
const certDirVariable = "SSL_CERT_DIR"

// proxyEnv returns the variables that give a Go program the setting `proxy`. Both spellings are set, so that they replace those of `env`.
func proxyEnv(d *Data) map[string]string {
	p, env := d.Config.Proxy, map[string]string{}
	if p.CA != "" {
		env[certDirVariable] = "/etc/ssl/certs:/etc/pki/tls/certs:" + proxyCADir // it replaces Go's default, which is the first two
	}
	if p.URL == "" {
		return env
	}

	direct := slices.Concat(p.Bypassed(), noProxyHosts(d))
	for _, server := range slices.Concat(d.Etcd.Servers, d.Etcd.EventServers) { // gRPC follows HTTPS_PROXY
		if u, err := url.Parse(server); err == nil && !strings.HasSuffix(u.Hostname(), ".internal."+d.Cluster) {
			direct = append(direct, u.Hostname())
		}
	}
	for name, value := range map[string]string{"HTTP_PROXY": p.URL, "HTTPS_PROXY": p.URL, "NO_PROXY": strings.Join(distinct(direct), ",")} {
		env[name], env[strings.ToLower(name)] = value, value
	}
	return env
}

// podProxyEnv returns the proxy's variables for a component's pod. kube-proxy talks only to the API server.
func (m *maker) podProxyEnv(component string, useProxy bool) map[string]string {
	env := map[string]string{}
	for _, name := range slices.Concat(proxyVariables, noProxyVariables) {
		if value := m.data.Config.Env[name]; useProxy && value != "" {
			env[name] = value
		}
	}
	if useProxy || component != "kube-proxy" {
		maps.Copy(env, m.data.ProxyEnv)
	}
	return env
}
