package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
)

// maxCSR bounds a CSR, in bytes; one with an RSA key of 8192 bits and a hundred names has about 6 KiB.
const maxCSR = 16 << 10

// maxRSA limits the key in a CSR, in bits, because verification with a huge key is slow.
const maxRSA = 8192

// subjectAltName is the only extension that a CSR may request. The signer decides usages and constraints.
var subjectAltName = asn1.ObjectIdentifier{2, 5, 29, 17}

// CSR is a validated certificate request: it is signed by its own key, the key is strong enough, and it requests only a subject and names.
type CSR struct {
	CommonName    string
	Organizations []string
	Names         []string // DNS names and IP addresses, sorted
	Public        crypto.PublicKey

	subject pkix.Name
}

// NewCSR returns a DER-encoded PKCS #10 request for key.
func NewCSR(spec Spec, key crypto.Signer) ([]byte, error) {
	if err := spec.Check(); err != nil {
		return nil, err
	}
	template := &x509.CertificateRequest{Subject: spec.subject()}
	template.DNSNames, template.IPAddresses = spec.names()
	return x509.CreateCertificateRequest(rand.Reader, template, key)
}

// ParseCSR parses and validates an untrusted request.
func ParseCSR(der []byte) (*CSR, error) {
	if len(der) > maxCSR {
		return nil, fmt.Errorf("CSR: larger than %d bytes", maxCSR)
	}
	request, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, fmt.Errorf("CSR: %w", err)
	}
	if err := validatePublicKey(request.PublicKey); err != nil {
		return nil, fmt.Errorf("CSR: %w", err)
	}
	if key, ok := request.PublicKey.(*rsa.PublicKey); ok && key.N.BitLen() > maxRSA {
		return nil, fmt.Errorf("CSR: an RSA key of %d bits: at most %d", key.N.BitLen(), maxRSA)
	}
	if err := request.CheckSignature(); err != nil {
		return nil, fmt.Errorf("CSR: signature: %w", err)
	}
	seen := false
	for _, extension := range request.Extensions {
		if !extension.Id.Equal(subjectAltName) || seen {
			return nil, fmt.Errorf("CSR: it asks for extension %s: only a single subjectAltName is allowed", extension.Id)
		}
		seen = true
	}
	if len(request.EmailAddresses) > 0 || len(request.URIs) > 0 {
		return nil, errors.New("CSR: it asks for email addresses or URIs")
	}
	for _, attribute := range request.Subject.Names {
		if !attribute.Type.Equal(oidCommonName) && !attribute.Type.Equal(oidOrganization) {
			return nil, fmt.Errorf("CSR: subject: attribute %s: only a common name and organizations are allowed", attribute.Type)
		}
	}
	return &CSR{
		CommonName: request.Subject.CommonName, Organizations: request.Subject.Organization,
		Names: NamesOf(request.DNSNames, request.IPAddresses), Public: request.PublicKey, subject: request.Subject,
	}, nil
}

var (
	oidCommonName   = asn1.ObjectIdentifier{2, 5, 4, 3}
	oidOrganization = asn1.ObjectIdentifier{2, 5, 4, 10}
)

// Matches returns an error unless the request has exactly the spec's subject and names.
func (c *CSR) Matches(spec Spec) error {
	if what := spec.differs(c.subject, c.Names); what != "" {
		return fmt.Errorf("CSR: wrong %s: it requests common name %q, organizations %q, names %q; allowed are %q, %q, %q",
			what, c.CommonName, c.Organizations, c.Names, spec.CommonName, spec.Organizations, canonical(spec.Names))
	}
	return nil
}
