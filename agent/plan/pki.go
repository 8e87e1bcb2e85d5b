package plan

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/facts"
	"rekindle/roles"
)

// authorities adds the role's CAs to the plan.
func (m *maker) authorities() {
	for _, a := range m.in.Role.Authorities {
		if m.when("role "+m.in.Role.Name+": CA "+a.Name, a.When) {
			m.plan.Authorities = append(m.plan.Authorities, Authority{a.Name, a.Path, a.Key, a.Signer})
		}
	}
	if a := m.authority("kubernetes"); a != nil && a.Key != "" && len(m.config.Join.IAMRoles) == 0 {
		m.warn("no node can join: set join.iamRoles to the IAM roles of the nodes' instance profiles")
	}
}

// authority returns the plan's CA with this name, or nil.
func (m *maker) authority(name string) *Authority {
	i := slices.IndexFunc(m.plan.Authorities, func(a Authority) bool { return a.Name == name })
	if i < 0 {
		return nil
	}
	return &m.plan.Authorities[i]
}

// certs renders the role's certificates. The node signs a certificate itself if it holds the CA key; otherwise a master does.
func (m *maker) certs() {
	life := m.config.PKI.Life.String()
	for _, c := range m.in.Role.Certs {
		where := "role " + m.in.Role.Name + ": cert " + c.Path
		if !m.when(where, c.When) {
			continue
		}
		cert := Cert{
			Path: c.Path, Key: c.Key, Authority: c.Authority, Usages: c.Usages, Life: life,
			CommonName: m.text(where, c.CommonName), Kubeconfig: m.text(where, c.Kubeconfig),
		}
		for _, o := range c.Organizations {
			if o = m.text(where, o); o != "" && !slices.Contains(cert.Organizations, o) {
				cert.Organizations = append(cert.Organizations, o)
			}
		}
		for _, names := range c.Names {
			cert.Names = append(cert.Names, strings.Split(m.text(where, names), ",")...)
		}
		cert.Names = distinct(cert.Names)
		cert.Join = m.joinRequest(where, c)
		m.plan.Certs = append(m.plan.Certs, cert)
	}
}

// joinRequest returns the kind of join request that gets the certificate from a master, or "" if this node signs it.
func (m *maker) joinRequest(where string, c roles.Cert) (join string) {
	switch a := m.authority(c.Authority); {
	case a == nil:
		m.fail(problem(where, "the node does not hold CA %s: add it to the role's `authorities`, or remove the certificate", c.Authority))
	case a.Key != "":
		return ""
	case c.Join == "":
		m.fail(problem(where, "the node does not hold the key of CA %s, and does not request the certificate from a master: set join to one of "+
			"%s, or give the role the CA's key", c.Authority, strings.Join(roles.Requests, ", ")))
	}
	return c.Join
}

// apiServerNames returns the names by which clients reach this node's API server: the in-cluster names, the API endpoint, the node's own
// names and addresses, and pki.names.
func apiServerNames(c *config.Config, n Node, i facts.Instance, endpoint string) []string {
	names := []string{
		"kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc." + c.Kubernetes.ClusterDomain,
		"api.internal." + c.Cluster,
	}
	if u, err := url.Parse(endpoint); err == nil {
		names = append(names, u.Hostname())
	}
	names = append(names, n.Name, i.PrivateDNSName, "localhost")
	for _, text := range c.Kubernetes.ServiceCIDRs {
		// The service "kubernetes" has the first address of each network.
		if network, err := netip.ParsePrefix(text); err == nil {
			names = append(names, network.Masked().Addr().Next().String())
		}
	}
	names = append(names, n.IPs...)
	names = append(names, "127.0.0.1", "::1")
	return distinct(append(names, c.PKI.Names...))
}

// interfaceAddresses returns the IPv4 addresses of all interfaces if the node attaches one by tag, since clients connect to that address.
func interfaceAddresses(c *config.Config, m facts.Machine) (names []string) {
	if c.Addresses.NetworkInterface == "" {
		return nil
	}
	for _, i := range m.Interfaces {
		for _, a := range i.Addresses {
			if a.Addr().Is4() && a.Addr().IsGlobalUnicast() {
				names = append(names, a.Addr().String())
			}
		}
	}
	return names
}

// etcdServerNames returns the names by which clients and peers reach this node's members: the advertised name; a wildcard, because a member
// that moves here with its volume keeps its name; all configured endpoint names, since any may be this node's; and the node's own names
// and addresses.
func etcdServerNames(c *config.Config, n Node, i facts.Instance) []string {
	var names []string
	for _, name := range c.Etcd.Clusters {
		domain := etcdDomain(name, c.Cluster)
		names = append(names, i.ID+"."+domain, "*."+domain)
	}
	for _, endpoint := range c.Etcd.Endpoints {
		u, err := url.Parse(endpoint)
		if err != nil {
			continue
		}
		if _, err := netip.ParseAddr(u.Hostname()); err != nil {
			names = append(names, u.Hostname())
		}
	}
	names = append(names, n.Name, i.PrivateDNSName, "localhost")
	names = append(names, n.IPs...)
	return distinct(append(names, "127.0.0.1", "::1"))
}

// distinct normalizes names and addresses and drops duplicates, preserving order.
func distinct(names []string) []string {
	var all []string
	for _, name := range names {
		name = strings.ToLower(strings.TrimSpace(name))
		if a, err := netip.ParseAddr(name); err == nil {
			name = a.Unmap().String()
		}
		if name != "" && !slices.Contains(all, name) {
			all = append(all, name)
		}
	}
	return all
}
