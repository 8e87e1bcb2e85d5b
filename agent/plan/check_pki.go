package plan

import (
	"fmt"
	"net/netip"
	"net/url"

	"k8s.io/apimachinery/pkg/util/validation"

	"rekindle/roles"
)

// checkPKI validates the plan's CAs and certificates.
func checkPKI(p *Plan) (errs []error) {
	authorities := map[string]Authority{}
	for _, a := range p.Authorities {
		if _, duplicate := authorities[a.Name]; duplicate {
			errs = append(errs, problem("CA "+a.Name, "is defined twice: keep one"))
		}
		authorities[a.Name] = a
		if err := (roles.Authority{Name: a.Name, Path: a.Path, Key: a.Key, Signer: a.Signer}).Check(); err != nil {
			errs = append(errs, problem("CA "+a.Name, "%w", err))
		}
	}
	requestedBy := map[string]string{}
	for _, c := range p.Certs {
		if other := requestedBy[c.Join]; c.Join != "" && other != "" {
			errs = append(errs, problem("cert "+c.Path, "a master signs %s only once per node, and %s already requests it: remove one", c.Join, other))
		}
		requestedBy[c.Join] = c.Path
		for _, err := range checkCert(c, authorities) {
			errs = append(errs, problem("cert "+c.Path, "%w", err))
		}
	}
	return errs
}

func checkCert(c Cert, authorities map[string]Authority) (errs []error) {
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if err := (roles.Cert{
		Path: c.Path, Key: c.Key, Authority: c.Authority, CommonName: c.CommonName, Organizations: c.Organizations,
		Names: c.Names, Usages: c.Usages, Join: c.Join, Kubeconfig: c.Kubeconfig,
	}).Check(); err != nil {
		errs = append(errs, err)
	}
	switch a, ok := authorities[c.Authority]; {
	case !ok:
		bad("CA %s is not held by the node", c.Authority)
	case a.Key == "" && c.Join == "":
		bad("cannot be signed: the node does not hold the key of CA %s, and join is not set", c.Authority)
	}
	for _, name := range c.Names {
		if !isCertName(name) {
			bad("name %q is neither a DNS name nor an IP address", name)
		}
	}
	if life, err := nanoseconds(c.Life); err != nil || life <= 0 {
		bad("life %q is not a duration: write it like 720h0m0s", c.Life)
	}
	if u, err := url.Parse(c.Kubeconfig); c.Kubeconfig != "" && (err != nil || u.Scheme != "https" || u.Hostname() == "") {
		bad("kubeconfig %q is not an API server URL: write https://<host>:<port>", c.Kubeconfig)
	}
	return errs
}

func isCertName(name string) bool {
	if a, err := netip.ParseAddr(name); err == nil {
		return a.Zone() == ""
	}
	return len(validation.IsDNS1123Subdomain(name)) == 0 || len(validation.IsWildcardDNS1123Subdomain(name)) == 0
}
