package pki

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/util/keyutil"
)

// MinRSA is the smallest RSA key that is accepted, in bits: Go's TLS refuses smaller ones.
const MinRSA = 2048

// CertificatePEM returns the trust bundle: the certificates, or ServiceAccount's public keys, in order.
func (a *Authority) CertificatePEM() []byte {
	var out bytes.Buffer
	for _, certificate := range a.Certificates {
		out.Write(encodeCertificate(certificate))
	}
	for _, key := range a.Keys {
		out.Write(encodePublicKey(key))
	}
	return out.Bytes()
}

// KeyPEM returns the private key in kubeadm's format (SEC 1 or PKCS #1), which the API server, the controller manager, etcd and
// every kubeadm version can read.
func (a *Authority) KeyPEM() ([]byte, error) {
	if a.Key == nil {
		return nil, fmt.Errorf("CA %s: this node does not hold its key", a.Name)
	}
	data, err := keyutil.MarshalPrivateKeyToPEM(a.Key)
	if err != nil {
		return nil, fmt.Errorf("CA %s: %w", a.Name, err)
	}
	return data, nil
}

// Fingerprint returns the hex-encoded SHA-256 of the signing certificate, or of ServiceAccount's public key.
func (a *Authority) Fingerprint() string {
	switch {
	case len(a.Certificates) > 0:
		return fingerprint(a.Certificates[0])
	case len(a.Keys) > 0:
		return hex.EncodeToString(keyHash(a.Keys[0]))
	}
	return ""
}

// Check returns an error if the key does not match, a certificate is not a CA certificate, or the signing certificate is not valid at
// now. It ignores the validity periods of the other trusted certificates.
func (a *Authority) Check(now time.Time) error {
	if err := a.check(now); err != nil {
		return fmt.Errorf("CA %s: %w", a.Name, err)
	}
	return nil
}

func (a *Authority) check(now time.Time) error {
	if err := a.validate(); err != nil {
		return err
	}
	if a.Name == ServiceAccount {
		return nil
	}
	signer := a.Certificates[0]
	switch {
	case now.Before(signer.NotBefore):
		return fmt.Errorf("its certificate %s is not valid until %s; the current time is %s", describe(signer),
			signer.NotBefore.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	case now.After(signer.NotAfter):
		return fmt.Errorf("its certificate %s expired at %s", describe(signer), signer.NotAfter.UTC().Format(time.RFC3339))
	}
	return nil
}

// validate is like Check but ignores the time. An expired authority must stay readable so that it can be rotated.
func (a *Authority) validate() error {
	if a.Name == ServiceAccount {
		return a.validateKeys()
	}
	if len(a.Certificates) == 0 {
		return errors.New("it has no certificate")
	}
	for _, certificate := range a.Certificates {
		if err := validateCA(certificate); err != nil {
			return fmt.Errorf("certificate %s: %w", describe(certificate), err)
		}
	}
	if a.Key != nil && !keyMatches(a.Key, a.Certificates[0].PublicKey) {
		return fmt.Errorf("the private key does not match certificate %s", describe(a.Certificates[0]))
	}
	return nil
}

func (a *Authority) validateKeys() error {
	if len(a.Keys) == 0 {
		return errors.New("it has no public key")
	}
	for _, key := range a.Keys {
		if err := validatePublicKey(key); err != nil {
			return err
		}
	}
	if a.Key != nil && !keyMatches(a.Key, a.Keys[0]) {
		return errors.New("the private key does not match the first public key")
	}
	return nil
}

// validateCA returns an error if the certificate cannot be used as a CA.
func validateCA(certificate *x509.Certificate) error {
	switch {
	case !certificate.BasicConstraintsValid || !certificate.IsCA:
		return errors.New("it is not a CA certificate (basicConstraints CA:TRUE is missing)")
	case certificate.KeyUsage != 0 && certificate.KeyUsage&x509.KeyUsageCertSign == 0:
		return errors.New("its keyUsage does not allow it to sign certificates (keyCertSign is missing)")
	}
	return validatePublicKey(certificate.PublicKey)
}

// validatePublicKey accepts only keys that all Kubernetes components and etcd support.
func validatePublicKey(public crypto.PublicKey) error {
	switch key := public.(type) {
	case *rsa.PublicKey:
		if bits := key.N.BitLen(); bits < MinRSA {
			return fmt.Errorf("an RSA key of %d bits: at least %d are needed", bits, MinRSA)
		}
		return nil
	case *ecdsa.PublicKey:
		if !slices.Contains([]int{256, 384, 521}, key.Curve.Params().BitSize) {
			return fmt.Errorf("an ECDSA key on curve %s: use P-256, P-384 or P-521", key.Curve.Params().Name)
		}
		return nil
	}
	return fmt.Errorf("a key of type %T: use ECDSA or RSA", public)
}

// keyMatches reports whether a private key matches a public key.
func keyMatches(private crypto.Signer, public crypto.PublicKey) bool {
	own, ok := private.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && own.Equal(public)
}

// describe returns a certificate's subject and short fingerprint, for messages.
func describe(certificate *x509.Certificate) string {
	return fmt.Sprintf("%q (%.16s)", certificate.Subject.String(), fingerprint(certificate))
}

func fingerprint(certificate *x509.Certificate) string {
	sum := sha256.Sum256(certificate.Raw)
	return hex.EncodeToString(sum[:])
}

// keyHash returns the SHA-256 of a public key in PKIX form, or nil if the key cannot be encoded.
func keyHash(public crypto.PublicKey) []byte {
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return nil
	}
	sum := sha256.Sum256(der)
	return sum[:]
}

// Algorithms lists the supported algorithms for new keys, using kubeadm's names.
var Algorithms = []string{"ECDSA-P256", "ECDSA-P384", "RSA-2048", "RSA-3072", "RSA-4096"}

// backdate is subtracted from a new CA's NotBefore, so that nodes with a slow clock accept it. The value matches kubeadm.
const backdate = 5 * time.Minute

// commonNames are kubeadm's (cmd/kubeadm/app/phases/certs).
var commonNames = map[string]string{Kubernetes: "kubernetes", Etcd: "etcd-ca", FrontProxy: "front-proxy-ca"}

// NewKey generates a private key with one of Algorithms.
func NewKey(algorithm string) (crypto.Signer, error) {
	switch algorithm {
	case "ECDSA-P256":
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case "ECDSA-P384":
		return ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	case "RSA-2048":
		return rsa.GenerateKey(rand.Reader, 2048)
	case "RSA-3072":
		return rsa.GenerateKey(rand.Reader, 3072)
	case "RSA-4096":
		return rsa.GenerateKey(rand.Reader, 4096)
	}
	return nil, fmt.Errorf("key algorithm %q: use %s", algorithm, strings.Join(Algorithms, ", "))
}

// New generates an authority that is valid until now plus life.
func New(name, algorithm string, life time.Duration, now time.Time) (*Authority, error) {
	if err := validateName(name); err != nil {
		return nil, err
	}
	key, err := NewKey(algorithm)
	if err != nil {
		return nil, fmt.Errorf("CA %s: %w", name, err)
	}
	return withKey(name, key, life, now)
}

// withKey creates an authority from an existing key.
func withKey(name string, key crypto.Signer, life time.Duration, now time.Time) (*Authority, error) {
	a := &Authority{Name: name, Key: key}
	if name == ServiceAccount {
		a.Keys = []crypto.PublicKey{key.Public()}
		return a, nil
	}
	certificate, err := selfSigned(commonNames[name], key, life, now)
	if err != nil {
		return nil, fmt.Errorf("CA %s: %w", name, err)
	}
	a.Certificates = []*x509.Certificate{certificate}
	return a, nil
}

func selfSigned(commonName string, key crypto.Signer, life time.Duration, now time.Time) (*x509.Certificate, error) {
	serial := make([]byte, 16)
	_, _ = rand.Read(serial) // never fails: crypto/rand aborts the process instead
	// CreateCertificate adds the SubjectKeyId, which chain building needs when two generations share a subject.
	template := &x509.Certificate{
		SerialNumber: new(big.Int).SetBytes(serial),
		Subject:      pkix.Name{CommonName: commonName},
		DNSNames:     []string{commonName}, // as in kubeadm
		NotBefore:    now.Add(-backdate).UTC(),
		NotAfter:     now.Add(life).UTC(),
		KeyUsage:     x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment | x509.KeyUsageCertSign,

		BasicConstraintsValid: true,
		IsCA:                  true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// Parse builds an authority from its PEM files. trusted may be nil for ServiceAccount, whose public key is derived from the private
// key. key may be nil on nodes that only verify. The generation that matches the key comes first, regardless of the order in the file.
func Parse(name string, trusted, key []byte) (*Authority, error) {
	a := &Authority{Name: name}
	var err error
	if key != nil {
		if a.Key, err = ParseKey(key); err != nil {
			return nil, err
		}
	}
	if name != ServiceAccount || len(bytes.TrimSpace(trusted)) > 0 {
		if err := a.parseBundle(trusted); err != nil {
			return nil, err
		}
	}
	a.order()
	return a, a.validate()
}

// parseBundle sets the certificates, or ServiceAccount's public keys. It is the inverse of CertificatePEM.
func (a *Authority) parseBundle(data []byte) (err error) {
	if a.Name == ServiceAccount {
		a.Keys, err = ParsePublicKeys(data)
	} else {
		a.Certificates, err = ParseCertificates(data)
	}
	return err
}

// order moves the generation that matches the key to the front. If none matches, validate reports it.
func (a *Authority) order() {
	if a.Key == nil {
		return
	}
	if a.Name == ServiceAccount {
		own := a.Key.Public()
		a.Keys = slices.DeleteFunc(a.Keys, func(k crypto.PublicKey) bool { return keyMatches(a.Key, k) })
		a.Keys = slices.Insert(a.Keys, 0, own)
		return
	}
	for i, certificate := range a.Certificates {
		if keyMatches(a.Key, certificate.PublicKey) {
			a.Certificates = slices.Insert(slices.Delete(a.Certificates, i, i+1), 0, certificate)
			return
		}
	}
}
