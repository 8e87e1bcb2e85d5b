package config

import (
	"crypto/x509"
	"encoding/pem"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"rekindle/internal/secret"
)

// Proxy is the HTTP proxy of the agent, containerd, the kubelet and the control plane. Traffic inside the cluster never takes it.
// A node reaches its store only with the value of its image and its user-data. See docs/guides/proxy.md.
type Proxy struct {
	// URL is the proxy, as `http://HOST:PORT` or `https://HOST:PORT`. It may have a percent-encoded `USER:PASSWORD@`, which every
	// node can read.
	URL string `yaml:"url,omitempty"`
	// NoProxy are further destinations that nodes reach directly: a domain with its subdomains, `.DOMAIN` for the subdomains alone,
	// an address, or a network. The cluster's names and all private addresses need no entry.
	NoProxy []string `yaml:"noProxy,omitempty"`
	// CA is the PEM text of CAs to trust besides the machine's, such as that of a proxy which inspects TLS. It also
	// works without `url`.
	CA string `yaml:"ca,omitempty"`
}

// localHosts never take the proxy. They are the private and link-local networks, because a CNI plugin or a peered VPC may use any of
// them. An entry for a network matches only URLs with an address: no client resolves a name for it.
var localHosts = []string{"localhost", "127.0.0.0/8", "::1", "169.254.169.254", "169.254.0.0/16", "10.0.0.0/8", "172.16.0.0/12",
	"192.168.0.0/16", "100.64.0.0/10", "fc00::/7"}

// Bypassed returns NoProxy with the local networks.
func (p Proxy) Bypassed() []string { return slices.Concat(p.NoProxy, localHosts) }

func (v *validator) proxy() {
	p := v.config.Proxy
	if p.URL != "" {
		v.proxyURL(p.URL)
	}
	for i, entry := range p.NoProxy {
		_, err := netip.ParsePrefix(entry)
		if err != nil && !isHost(strings.TrimPrefix(strings.TrimPrefix(entry, "*."), ".")) {
			v.fail(itemPath("proxy.noProxy", i), "not a domain, an address or a network: "+quote(entry),
				"write one in each item, such as .corp.example or 198.51.100.0/24")
		}
	}
	if p.CA != "" && secret.KeyIn(p.CA) == "" && !areCertificates(p.CA) {
		v.fail("proxy.ca", "not certificates in PEM", "paste them from -----BEGIN CERTIFICATE----- to the end, as a block after `ca: |`")
	}
}

// proxyURL never quotes the URL, which may have a password.
func (v *validator) proxyURL(text string) {
	u, err := url.Parse(text)
	if err != nil || !isProxy(u) {
		v.fail("proxy.url", "not the URL of a proxy", "write http://HOST:PORT, and percent-encode a password's special characters")
	}
}

func isProxy(u *url.URL) bool {
	extras := strings.TrimPrefix(u.Path, "/") + u.RawQuery + u.Fragment
	return (u.Scheme == "http" || u.Scheme == "https") && isHost(u.Host) && extras == ""
}

func areCertificates(text string) bool {
	found := 0
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return false
		}
		found++
	}
	return found > 0 && found == strings.Count(text, "-----BEGIN") // Decode skips a damaged block
}
