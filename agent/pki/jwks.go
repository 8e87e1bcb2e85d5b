package pki

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"fmt"

	"github.com/go-jose/go-jose/v4"
)

// KeyID returns the kid of the tokens that a key signs (keyIDFromPublicKey in Kubernetes' pkg/serviceaccount).
func KeyID(public crypto.PublicKey) string {
	return base64.RawURLEncoding.EncodeToString(keyHash(public))
}

// JWKS returns ServiceAccount's public keys as an API server serves them at /openid/v1/jwks.
func (a *Authority) JWKS() ([]byte, error) {
	var set jose.JSONWebKeySet
	for _, public := range a.Keys {
		web := jose.JSONWebKey{Key: public, KeyID: KeyID(public), Use: "sig"}
		switch key := public.(type) {
		case *rsa.PublicKey:
			web.Algorithm = "RS256"
		case *ecdsa.PublicKey:
			web.Algorithm = fmt.Sprint("ES", min(key.Curve.Params().BitSize, 512))
		default:
			return nil, validatePublicKey(public)
		}
		set.Keys = append(set.Keys, web)
	}
	return json.MarshalIndent(set, "", "  ")
}
