package pki

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// IAM and other verifiers hold the set that 0.2.0 has published. It has an RSA key, and an ECDSA key on each curve. The X of the last
// one begins with a zero byte.
func TestJWKSStaysAsReleased(t *testing.T) {
	keys, err := os.ReadFile("testdata/jwks.pub")
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile("testdata/jwks.json")
	if err != nil {
		t.Fatal(err)
	}

	var a Authority
	for block, rest := pem.Decode(keys); block != nil; block, rest = pem.Decode(rest) {
		public, err := x509.ParsePKIXPublicKey(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		a.Keys = append(a.Keys, public)
	}

	got, err := a.JWKS()
	if diff := cmp.Diff(string(want), string(got)+"\n"); diff != "" || err != nil {
		t.Errorf("got %v, and (-want +got):\n%s", err, diff)
	}
}
