package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/big"
)

// webKey is a JSON Web Key (RFC 7517 and 7518), with the fields that an API server publishes.
type webKey struct {
	Use       string `json:"use"`
	Type      string `json:"kty"`
	ID        string `json:"kid"`
	Curve     string `json:"crv,omitempty"`
	Algorithm string `json:"alg"`
	N         string `json:"n,omitempty"`
	E         string `json:"e,omitempty"`
	X         string `json:"x,omitempty"`
	Y         string `json:"y,omitempty"`
}

var encodeWebKey = base64.RawURLEncoding.EncodeToString

// KeyID returns the kid of the tokens that a key signs (keyIDFromPublicKey in Kubernetes' pkg/serviceaccount).
func KeyID(public crypto.PublicKey) string { return encodeWebKey(keyHash(public)) }

// JWKS returns ServiceAccount's public keys as an API server serves them at /openid/v1/jwks.
func (a *Authority) JWKS() ([]byte, error) {
	var set struct {
		Keys []webKey `json:"keys"`
	}
	for _, public := range a.Keys {
		k := webKey{Use: "sig", ID: KeyID(public)}
		switch key := public.(type) {
		case *rsa.PublicKey:
			k.Type, k.Algorithm = "RSA", "RS256"
			k.N, k.E = encodeWebKey(key.N.Bytes()), encodeWebKey(big.NewInt(int64(key.E)).Bytes())
		case *ecdsa.PublicKey:
			point, err := key.Bytes() // 4, then X and Y of equal length
			if err != nil {
				return nil, err
			}
			curve := key.Curve.Params()
			k.Type, k.Curve, k.Algorithm = "EC", curve.Name, fmt.Sprint("ES", min(curve.BitSize, 512))
			k.X, k.Y = encodeWebKey(point[1:1+len(point)/2]), encodeWebKey(point[1+len(point)/2:])
		default:
			return nil, validatePublicKey(public)
		}
		set.Keys = append(set.Keys, k)
	}
	return json.MarshalIndent(set, "", "  ")
}
