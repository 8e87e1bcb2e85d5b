package join

import (
	"crypto"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"rekindle/agent/pki"
)

// usages maps each certificate to its required extended key usage.
var usages = map[string]x509.ExtKeyUsage{
	KubeletClient:  x509.ExtKeyUsageClientAuth,
	KubeletServing: x509.ExtKeyUsageServerAuth,
	KubeProxy:      x509.ExtKeyUsageClientAuth,
}

// verify checks that the certificates match the requests. Otherwise a bad one would only surface minutes later as a kubelet error.
func (s *joinSession) verify(certificates [][]byte, now time.Time) error {
	if len(certificates) != len(s.requests) {
		return fmt.Errorf("%d certificates for %d requests", len(certificates), len(s.requests))
	}
	for i, der := range certificates {
		if err := s.verifyOne(s.requests[i].Name, s.csrs[i], der, now); err != nil {
			return fmt.Errorf("%s: %w", s.requests[i].Name, err)
		}
	}
	return nil
}

func (s *joinSession) verifyOne(name string, csr *pki.CSR, der []byte, now time.Time) error {
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return err
	}
	names := pki.NamesOf(certificate.DNSNames, certificate.IPAddresses)
	key, ok := certificate.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	switch {
	case !ok || !key.Equal(csr.Public):
		return fmt.Errorf("it is for another key")
	case certificate.IsCA:
		return fmt.Errorf("it is a CA certificate")
	case certificate.Subject.CommonName != csr.CommonName:
		return fmt.Errorf("it is for %q, but %q was requested", certificate.Subject.CommonName, csr.CommonName)
	case !sameSet(certificate.Subject.Organization, csr.Organizations):
		return fmt.Errorf("its organizations are %q, but %q were requested", certificate.Subject.Organization, csr.Organizations)
	case !slices.Equal(names, csr.Names):
		return fmt.Errorf("its names are %q, but %q were requested", names, csr.Names)
	}
	usage, known := usages[name]
	if !known {
		usage = x509.ExtKeyUsageAny
	}
	_, err = certificate.Verify(x509.VerifyOptions{
		Roots: s.roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	return explainClock(err, now)
}

// sameSet reports whether a and b are equal, ignoring order and duplicates.
func sameSet(a, b []string) bool {
	set := func(texts []string) []string { return slices.Compact(slices.Sorted(slices.Values(texts))) }
	return slices.Equal(set(a), set(b))
}
