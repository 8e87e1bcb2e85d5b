// Package pki manages the cluster's authorities and the certificates that they sign.
//
// There are four authorities: three CAs and the key pair that signs service account tokens. Each is created once, by
// the first master to win a conditional write, or is supplied by the operator. A CAStore keeps them in the store, with private keys
// under pki/private/, which only masters can read, and trust bundles under pki/public/. An Issuer provides the files for the plan's
// authorities and certificates, and renews a certificate after two thirds of its lifetime.
//
// To add a certificate, add an entry to `certs` in the role's role.yaml. To add an authority, add its name here and to
// `authorities` in the roles.
package pki

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/status/reasons"
)

// The authorities.
const (
	Kubernetes     = "kubernetes"
	Etcd           = "etcd"
	FrontProxy     = "front-proxy"
	ServiceAccount = "service-account" // a key pair, not a CA
)

// Names lists the authorities in their conventional order.
var Names = []string{Kubernetes, Etcd, FrontProxy, ServiceAccount}

// ErrAbsent means that the store is reachable and the authority has not been created yet.
var ErrAbsent = errors.New("no such CA yet")

// Authority is a CA or the service account key pair, limited to the parts that this node may read.
type Authority struct {
	Name string
	// Certificates holds the trusted certificates, with the signer's first. There are two during a rotation, and none for ServiceAccount.
	Certificates []*x509.Certificate
	// Keys are ServiceAccount's public keys; the first belongs to Key.
	Keys []crypto.PublicKey
	// Key is the signing key. It is nil on nodes that only verify.
	Key crypto.Signer
	// Retired holds the fingerprints of replaced generations. Only masters know them.
	Retired []string
}

// Source provides authorities, from a CAStore or from the operator's references.
type Source interface {
	// Private returns an authority with its key. If it never existed, the first caller creates it.
	Private(ctx context.Context, name string) (*Authority, error)
	// Public returns an authority without its key, or ErrAbsent.
	Public(ctx context.Context, name string) (*Authority, error)
}

// Request is a certificate request to a master.
type Request struct {
	Name string // kubelet-client, kubelet-serving or kube-proxy
	CSR  []byte // PKCS #10, DER
}

// Joiner requests certificates from a master.
type Joiner interface {
	// Join returns a DER certificate for each request, in order. It waits for a master until ctx is done. Both the master's serving
	// certificate and the results must chain to roots.
	Join(ctx context.Context, roots []*x509.Certificate, requests []Request) ([][]byte, error)
}

// blocked gives an error the reason PKIBlocked, unless it has one.
func blocked(hint string, err error) error {
	if _, ok := errors.AsType[*reasons.Error](err); ok {
		return err
	}
	return reasons.Fail(reasons.PKIBlocked, hint, err)
}

func validateName(name string) error {
	if !slices.Contains(Names, name) {
		return fmt.Errorf("CA %q: must be one of %s", name, strings.Join(Names, ", "))
	}
	return nil
}
