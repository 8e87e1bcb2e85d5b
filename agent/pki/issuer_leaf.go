package pki

import (
	"cmp"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"k8s.io/client-go/util/keyutil"

	"rekindle/agent/plan"
)

// leafState holds the state of one of the plan's certificates.
type leafState struct {
	plan.Cert
	Leaf
	authority *authorityState
	verdict   Verdict
	why       string // why the certificate was issued; empty if unchanged
}

// loadLeaves loads and evaluates the certificates on disk.
func (b *batch) loadLeaves(wanted []plan.Cert) error {
	for _, want := range wanted {
		spec, err := SpecOf(want)
		if err != nil {
			return fmt.Errorf("pki: %w", err)
		}
		leaf := &leafState{Cert: want, authority: b.authorities[want.Authority]}
		if leaf.authority == nil {
			return fmt.Errorf("pki: certificate %s: this node does not hold CA %q", want.Path, want.Authority)
		}
		leaf.Spec, leaf.Seed = spec, b.Instance+" "+want.Path
		b.leaves = append(b.leaves, leaf)
		if leaf.authority.desired == nil { // only in a dry run
			leaf.verdict = Verdict{State: Bad, Why: "its CA is not on this node yet"}
			continue
		}
		leaf.Trusted = leaf.authority.desired.Certificates
		if err := leaf.load(b.file); err != nil {
			return fmt.Errorf("pki: certificate %s: %w", want.Path, err)
		}
	}
	return nil
}

// load reads and evaluates the certificate and its key.
func (l *leafState) load(read func(path string) ([]byte, error)) error {
	data, err := read(l.Path)
	if err != nil {
		return err
	}
	var parseErr error
	switch {
	case l.Cert.Key != "":
		l.Certificate = data
		l.Leaf.Key, err = read(l.Cert.Key)
	case data == nil:
	case l.Kubeconfig != "":
		l.Certificate, l.Leaf.Key, parseErr = ParseKubeconfig(data)
		if parseErr == nil && (l.Certificate == nil || l.Leaf.Key == nil) {
			parseErr = errors.New("kubeconfig: it embeds no certificate, or no key")
		}
	default:
		l.Certificate, l.Leaf.Key, parseErr = splitPEM(data)
	}
	if err != nil {
		return err
	}
	l.verdict = Evaluate(l.Leaf, time.Now())
	if parseErr != nil {
		l.verdict = Verdict{State: Bad, Why: parseErr.Error()}
	}
	return nil
}

// newKey generates a key for a new certificate. Keys are never reused.
func (b *batch) newKey(leaf *leafState) (crypto.Signer, error) {
	key, err := NewKey(cmp.Or(b.Algorithm, "ECDSA-P256"))
	if err != nil {
		return nil, fmt.Errorf("pki: certificate %s: %w", leaf.Path, err)
	}
	return key, nil
}

// sign issues the certificates that this node signs itself.
func (b *batch) sign() error {
	var errs []error
	for _, leaf := range b.leaves {
		if leaf.Join != "" || leaf.verdict.State == Good {
			continue
		}
		key, err := b.newKey(leaf)
		if err != nil {
			return err
		}
		cert, err := Issue(leaf.authority.desired, leaf.Spec, key.Public(), time.Now())
		if err == nil {
			err = b.accept(leaf, cert, key)
		}
		if err != nil {
			errs = append(errs, b.renewalFailed(leaf, err))
		}
	}
	b.warnExpiring()
	return errors.Join(errs...)
}

// accept replaces the old certificate, unless the new one is no better.
func (b *batch) accept(leaf *leafState, cert *x509.Certificate, key crypto.Signer) error {
	private, err := keyutil.MarshalPrivateKeyToPEM(key)
	if err != nil {
		return err
	}
	fresh := leaf.Leaf
	fresh.Certificate, fresh.Key = encodeCertificate(cert), private
	verdict := Evaluate(fresh, time.Now())
	early := time.Now().Before(cert.NotBefore)
	switch {
	case verdict.State == Bad:
		return fmt.Errorf("the new certificate is unusable: %s", verdict.Why)
	case early && leaf.verdict.State == Due:
		return fmt.Errorf("the new certificate is no better: %s", verdict.Why)
	case early:
		b.warn(fmt.Sprintf("certificate %s: %s", leaf.Path, verdict.Why))
	}
	leaf.why = leaf.verdict.Why
	leaf.Leaf, leaf.verdict = fresh, verdict
	b.log.Debug("certificate issued", "path", leaf.Path, "why", leaf.why, "until", cert.NotAfter)
	return nil
}

// renewalFailed adds a warning if the old certificate is still usable, and returns an error otherwise.
func (b *batch) renewalFailed(leaf *leafState, err error) error {
	if leaf.verdict.State == Bad {
		return fmt.Errorf("pki: certificate %s (%s): %w", leaf.Path, leaf.verdict.Why, err)
	}
	text := leaf.verdict.Why
	if !strings.HasSuffix(text, " left") {
		text += ", " + formatRemaining(leaf.verdict.Certificate, time.Now())
	}
	b.warn(fmt.Sprintf("certificate %s: not renewed (%s): %v", leaf.Path, text, err))
	return nil
}

// warnExpiring warns about CAs that expire within a certificate's normal lifetime. New certificates are then cut short and expire
// with the CA.
func (b *batch) warnExpiring() {
	warned := map[string]bool{}
	for _, leaf := range b.leaves {
		a := leaf.authority
		if a.desired.Key == nil || len(a.desired.Certificates) == 0 || warned[a.want.Name] {
			continue
		}
		if ca := a.desired.Certificates[0]; time.Now().Add(leaf.Spec.Life).After(ca.NotAfter) {
			warned[a.want.Name] = true
			b.warn(fmt.Sprintf("CA %s: it expires on %s, and every certificate with it: replace it: rekindle pki rotate STORE begin %[1]s",
				a.want.Name, formatTime(ca.NotAfter)))
		}
	}
}
