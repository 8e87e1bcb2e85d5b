package grant

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"rekindle/agent/node/peer"
	"rekindle/agent/pki"
)

// envelope is a signed grant in DER. A message is any number of them, one after the other.
type envelope struct {
	Body      []byte // a body in DER
	Key       []byte // the keyID of the signing authority
	Signature []byte // of signedBytes
}

// body is a Grant in DER. Fields are only ever appended: encoding/asn1 skips those that it does not know.
type body struct {
	Kind      int
	Instance  []byte
	Issued    int64 // Unix milliseconds
	Revoked   bool
	Addresses [][]byte
	APIPort   int
	Etcd      bool
	Pods      [][]byte
	Prefixes  [][]byte
}

// signed is a grant with its proof.
type signed struct {
	Grant
	withheld bool // see Book.Withhold

	envelope
	raw []byte // the envelope as received
}

// keyID names an authority's key. With it a node tells a key that it does not trust yet from a forgery.
func keyID(authority *x509.Certificate) []byte {
	sum := sha256.Sum256(authority.RawSubjectPublicKeyInfo)
	return sum[:4]
}

// signedBytes returns what a signature covers. A certificate starts with the byte 0x30, so no signature is valid for both.
func signedBytes(cluster string, body []byte) []byte {
	return slices.Concat([]byte("rekindle grant\x00"+cluster+"\x00"), body)
}

// sign returns a grant's envelope. The authority must have its key.
func sign(cluster string, g Grant, authority *pki.Authority) ([]byte, error) {
	b := body{Kind: int(g.Kind), Instance: []byte(g.Instance), Issued: g.Issued.UnixMilli(), Revoked: g.Revoked,
		APIPort: g.APIPort, Etcd: g.Etcd, Pods: encodeNetworks(g.Pods), Prefixes: encodeNetworks(g.Prefixes)}
	for _, address := range g.Addresses {
		b.Addresses = append(b.Addresses, address.AsSlice())
	}
	data, err := asn1.Marshal(b)
	if err != nil {
		return nil, err
	}

	certificate, hash := authority.Certificates[0], crypto.SHA256
	if certificate.PublicKeyAlgorithm == x509.Ed25519 {
		hash = 0
	}
	signature, err := crypto.SignMessage(authority.Key, rand.Reader, signedBytes(cluster, data), hash)
	if err != nil {
		return nil, err
	}
	return asn1.Marshal(envelope{Body: data, Key: keyID(certificate), Signature: signature})
}

var algorithms = map[x509.PublicKeyAlgorithm]x509.SignatureAlgorithm{
	x509.ECDSA:   x509.ECDSAWithSHA256,
	x509.RSA:     x509.SHA256WithRSA,
	x509.Ed25519: x509.PureEd25519,
}

var errUnknownKey = errors.New("signed with a key that this node does not trust")

// verify checks the signature. It ignores the authorities' dates, so that the pod network outlasts an expired one.
func (s signed) verify(cluster string, trusted []*x509.Certificate) error {
	i := slices.IndexFunc(trusted, s.signedBy)
	if i < 0 {
		return errUnknownKey
	}
	return trusted[i].CheckSignature(algorithms[trusted[i].PublicKeyAlgorithm], signedBytes(cluster, s.Body), s.Signature)
}

func (s signed) signedBy(authority *x509.Certificate) bool {
	return slices.Equal(s.Key, keyID(authority))
}

// parse reads the first envelope of a message, without verifying it. The result shares no memory with the message.
func parse(message []byte) (s signed, rest []byte, err error) {
	rest, err = asn1.Unmarshal(message, new(asn1.RawValue))
	if err != nil {
		return s, nil, err
	}
	s.raw = slices.Clone(message[:len(message)-len(rest)])
	if _, err := asn1.Unmarshal(s.raw, &s.envelope); err != nil {
		return s, nil, err
	}

	var b body
	if _, err := asn1.Unmarshal(s.Body, &b); err != nil {
		return s, nil, err
	}
	s.Grant, err = b.grant()
	return s, rest, err
}

// grant converts and validates a body.
func (b body) grant() (g Grant, err error) {
	g = Grant{Kind: Kind(b.Kind), Instance: string(b.Instance), Issued: time.UnixMilli(b.Issued).UTC(), Revoked: b.Revoked,
		APIPort: b.APIPort, Etcd: b.Etcd}
	if g.Instance == "" || len(b.Addresses) == 0 {
		return g, errors.New("the instance or its address is missing")
	}

	for _, raw := range b.Addresses {
		address, ok := netip.AddrFromSlice(raw)
		if !ok {
			return g, fmt.Errorf("an address of %d bytes", len(raw))
		}
		g.Addresses = append(g.Addresses, address)
	}

	if g.Pods, err = decodeNetworks(b.Pods); err != nil {
		return g, err
	}
	g.Prefixes, err = decodeNetworks(b.Prefixes)
	return g, err
}

func encodeNetworks(networks []netip.Prefix) (all [][]byte) {
	for _, network := range networks {
		all = append(all, append(network.Addr().AsSlice(), byte(network.Bits()))) // the format of Prefix.MarshalBinary
	}
	return all
}

func decodeNetworks(all [][]byte) (networks []netip.Prefix, err error) {
	for _, raw := range all {
		var network netip.Prefix
		if err := network.UnmarshalBinary(raw); err != nil {
			return nil, err
		}
		if err := peer.CheckPods(network); err != nil {
			return nil, err
		}
		networks = append(networks, network)
	}
	return networks, nil
}
