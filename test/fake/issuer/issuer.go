// Package issuer is an OpenID provider, as far as an API server needs one: discovery, keys and ID tokens.
//
// See OpenID Connect Discovery 1.0, section 4, and RFC 7515 and 7517.
package issuer

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"time"
)

// Issuer serves over HTTPS until it is closed.
type Issuer struct {
	*httptest.Server
	CA  string // PEM
	key *rsa.PrivateKey
}

var encode = base64.RawURLEncoding.EncodeToString

// Start serves on a free port of an address.
func Start(address netip.Addr) (*Issuer, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	own := &x509.Certificate{IPAddresses: []net.IP{address.AsSlice()}, NotAfter: time.Now().Add(24 * time.Hour), IsCA: true, BasicConstraintsValid: true}
	own.Subject.CommonName = "issuer"
	certificate, err := x509.CreateCertificate(rand.Reader, own, own, key.Public(), key)
	if err != nil {
		return nil, err
	}
	listener, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(address, 0)))
	if err != nil {
		return nil, err
	}

	i := &Issuer{key: key, CA: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))}
	i.Server = &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(i.serve)},
		TLS: &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}}}
	i.StartTLS()
	return i, nil
}

func (i *Issuer) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		fmt.Fprintf(w, `{"issuer": %q, "jwks_uri": %q, "id_token_signing_alg_values_supported": ["RS256"]}`, i.URL, i.URL+"/keys")
	case "/keys":
		fmt.Fprintf(w, `{"keys": [{"kty": "RSA", "alg": "RS256", "use": "sig", "e": "AQAB", "n": %q}]}`, encode(i.key.N.Bytes()))
	default:
		http.NotFound(w, r)
	}
}

// Token returns an ID token that is valid for an hour.
func (i *Issuer) Token(subject, audience string) (string, error) {
	claims, err := json.Marshal(map[string]any{"iss": i.URL, "sub": subject, "aud": audience, "exp": time.Now().Add(time.Hour).Unix()})
	if err != nil {
		return "", err
	}

	signed := encode([]byte(`{"alg":"RS256"}`)) + "." + encode(claims)
	sum := sha256.Sum256([]byte(signed))
	signature, err := rsa.SignPKCS1v15(nil, i.key, crypto.SHA256, sum[:])
	return signed + "." + encode(signature), err
}
