package pki

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// State is the condition of a certificate on disk.
type State string

// The states.
const (
	Good State = "good"
	Due  State = "due" // still valid, but should be renewed
	Bad  State = "bad" // unusable
)

// Verdict is the result of evaluating a certificate.
type Verdict struct {
	State State
	Why   string // empty when it is good
	// Certificate is the parsed certificate and Renew its renewal time. Both are zero if it cannot be read.
	Certificate *x509.Certificate
	Renew       time.Time
}

// Leaf holds a certificate from disk and the requirements for it.
type Leaf struct {
	Certificate, Key []byte // PEM; nil when there is no such file
	// Spec is the required content. A spec without usages accepts any certificate.
	Spec Spec
	// Trusted are the authority's certificates; the first is the signer's.
	Trusted []*x509.Certificate
	// Seed identifies the node and file, to stagger renewals across nodes launched together. If empty, the latest renewal time is used.
	Seed string
}

// Evaluate returns the verdict on a certificate. It is a pure function of leaf and now.
//
// A certificate that is not yet valid is Due rather than Bad, because this node's clock is probably behind and peers accept it.
// Renewal helps only if the signer's clock was wrong, so callers must reject a replacement with the same problem.
func Evaluate(leaf Leaf, now time.Time) Verdict {
	cert, why := leaf.read()
	if cert == nil {
		return Verdict{State: Bad, Why: why}
	}
	v := Verdict{Certificate: cert, Renew: renewAt(cert, leaf.Spec.Life, leaf.Seed)}
	issuer := issuerOf(cert, leaf.Trusted)
	switch {
	case why != "":
		v.State, v.Why = Bad, why
	case !now.Before(cert.NotAfter):
		v.State, v.Why = Bad, "it expired on "+formatTime(cert.NotAfter)
	case issuer == nil:
		v.State, v.Why = Bad, "none of the CA's certificates signed it"
	case !now.Before(issuer.NotAfter):
		v.State, v.Why = Bad, "its issuer expired on "+formatTime(issuer.NotAfter)
	case now.Before(cert.NotBefore):
		v.State, v.Why = Due, fmt.Sprintf("it is valid from %s, but this node's clock says %s: one clock is wrong", formatTime(cert.NotBefore), formatTime(now))
	case !issuer.Equal(leaf.Trusted[0]):
		v.State, v.Why = Due, "the CA signs with a new key"
	case !now.Before(v.Renew) && cert.NotAfter.Before(issuer.NotAfter): // otherwise a renewal would not extend the validity
		v.State, v.Why = Due, formatRemaining(cert, now)
	default:
		v.State = Good
	}
	return v
}

// read parses the certificate and key, and returns any problem that does not depend on the time.
func (l *Leaf) read() (cert *x509.Certificate, why string) {
	switch {
	case l.Certificate == nil && l.Key == nil:
		return nil, "none yet"
	case l.Certificate == nil:
		return nil, "the key exists without its certificate"
	case len(bytes.TrimSpace(l.Certificate)) == 0:
		return nil, "its file is empty"
	}
	certs, err := ParseCertificates(l.Certificate)
	if err != nil {
		return nil, err.Error()
	}
	cert = certs[0]
	switch {
	case l.Key == nil:
		return cert, "its key is missing"
	case len(bytes.TrimSpace(l.Key)) == 0:
		return cert, "its key file is empty"
	}
	key, err := ParseKey(l.Key)
	switch {
	case err != nil:
		return cert, err.Error()
	case !keyMatches(key, cert.PublicKey):
		return cert, "its key does not match"
	case cert.IsCA:
		return cert, "it is a CA certificate"
	case len(l.Spec.Usages) == 0:
		return cert, ""
	}
	return cert, l.Spec.mismatch(cert)
}

// mismatch describes how a certificate differs from the spec, or returns "".
func (s Spec) mismatch(cert *x509.Certificate) string {
	if what := s.differs(cert.Subject, NamesOf(cert.DNSNames, cert.IPAddresses)); what != "" {
		return "its " + what + " changed"
	}
	usages := slices.Sorted(slices.Values(cert.ExtKeyUsage))
	if !slices.Equal(usages, s.extKeyUsage()) || len(cert.UnknownExtKeyUsage) > 0 {
		return "its usages changed"
	}
	return ""
}

// issuerOf returns the trusted certificate that signed cert, or nil.
func issuerOf(cert *x509.Certificate, trusted []*x509.Certificate) *x509.Certificate {
	for _, ca := range trusted {
		if bytes.Equal(cert.RawIssuer, ca.RawSubject) && cert.CheckSignatureFrom(ca) == nil {
			return ca
		}
	}
	return nil
}

// renewAt returns a certificate's renewal time: two thirds into its actual or configured lifetime, whichever is shorter. It adds up to
// 5% of the lifetime as jitter, so that nodes launched together do not renew together.
func renewAt(cert *x509.Certificate, life time.Duration, seed string) time.Time {
	if actual := cert.NotAfter.Sub(cert.NotBefore); life <= 0 || actual < life {
		life = actual
	}
	share := 1.0
	if sum := sha256.Sum256([]byte(seed)); seed != "" {
		share = float64(binary.BigEndian.Uint32(sum[:])) / (1 << 32)
	}
	return cert.NotBefore.Add(life*2/3 + time.Duration(share*float64(life/20)))
}

// formatRemaining formats a certificate's remaining lifetime, such as "10 of 30 days left".
func formatRemaining(cert *x509.Certificate, now time.Time) string {
	life, rest := cert.NotAfter.Sub(cert.NotBefore), cert.NotAfter.Sub(now)
	unit, name := time.Minute, "minutes"
	switch {
	case life >= 48*time.Hour:
		unit, name = 24*time.Hour, "days"
	case life >= 2*time.Hour:
		unit, name = time.Hour, "hours"
	}
	return fmt.Sprintf("%d of %d %s left", rest/unit, life/unit, name)
}
