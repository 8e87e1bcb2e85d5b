package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"k8s.io/client-go/util/keyutil"

	"rekindle/agent/status/reasons"
)

// skew is how far a node's clock may be behind that of the signer.
const skew = 5 * time.Minute

// Issue signs a certificate for a public key. The certificate is backdated by a few minutes and valid for spec.Life, but never
// outlives the CA.
func Issue(authority *Authority, spec Spec, public crypto.PublicKey, now time.Time) (*x509.Certificate, error) {
	if err := spec.Check(); err != nil {
		return nil, err
	}
	if err := validatePublicKey(public); err != nil {
		return nil, err
	}
	if authority.Key == nil || len(authority.Certificates) == 0 {
		return nil, fmt.Errorf("CA %s: this node cannot sign with it", authority.Name)
	}
	ca := authority.Certificates[0]
	if err := checkCATime(authority.Name, ca, now); err != nil {
		return nil, err
	}
	hash := keyHash(public)
	if hash == nil {
		return nil, errors.New("the public key cannot be encoded")
	}
	template := &x509.Certificate{ // CreateCertificate generates a random SerialNumber that conforms to RFC 5280
		Subject:               spec.subject(),
		NotBefore:             now.Add(-skew).UTC().Truncate(time.Second),
		NotAfter:              now.Add(spec.Life).UTC().Truncate(time.Second),
		KeyUsage:              keyUsage(public),
		ExtKeyUsage:           spec.extKeyUsage(),
		BasicConstraintsValid: true,
		SubjectKeyId:          hash[:20], // RFC 7093, method 1
		AuthorityKeyId:        ca.SubjectKeyId,
	}
	template.DNSNames, template.IPAddresses = spec.names()
	if template.NotBefore.Before(ca.NotBefore) {
		template.NotBefore = ca.NotBefore
	}
	if template.NotAfter.After(ca.NotAfter) {
		template.NotAfter = ca.NotAfter
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca, public, authority.Key)
	if err != nil {
		return nil, fmt.Errorf("CA %s: %w", authority.Name, err)
	}
	return x509.ParseCertificate(der)
}

// checkCATime returns an error if the CA certificate is expired or not yet valid.
func checkCATime(name string, ca *x509.Certificate, now time.Time) error {
	switch {
	case now.Before(ca.NotBefore.Add(-skew)):
		return reasons.Fail(reasons.PKIBlocked, "set this node's clock: chronyc tracking",
			fmt.Errorf("CA %s: valid only from %s, and this node's clock says %s", name, formatTime(ca.NotBefore), formatTime(now)))
	case !now.Before(ca.NotAfter):
		return reasons.Fail(reasons.PKIBlocked, "replace it: rekindle pki rotate STORE begin "+name+", then promote --force",
			fmt.Errorf("CA %s: it expired on %s", name, formatTime(ca.NotAfter)))
	}
	return nil
}

// formatTime formats a time for messages.
func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }

// keyUsage returns the key usages that TLS requires. RSA keys also encrypt in the TLS 1.2 key exchange (RFC 5246, 7.4.2).
func keyUsage(public crypto.PublicKey) x509.KeyUsage {
	if _, ok := public.(*rsa.PublicKey); ok {
		return x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment
	}
	return x509.KeyUsageDigitalSignature
}

// IssueUser returns a new PEM client certificate and key that identify a user to the API server, and the expiry time.
func IssueUser(authority *Authority, name string, groups []string, life time.Duration, algorithm string) (certificate, key []byte, until time.Time, err error) {
	if name == "" || strings.HasPrefix(name, "system:") {
		return nil, nil, until, fmt.Errorf("user %q: give a person's name; names that begin with system: are reserved for Kubernetes", name)
	}
	private, err := NewKey(algorithm)
	if err != nil {
		return nil, nil, until, err
	}
	spec := Spec{CommonName: name, Organizations: groups, Usages: []string{Client}, Life: life}
	issued, err := Issue(authority, spec, private.Public(), time.Now())
	if err != nil {
		return nil, nil, until, err
	}
	key, err = keyutil.MarshalPrivateKeyToPEM(private)
	return encodeCertificate(issued), key, issued.NotAfter, err
}
