package kops

import (
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"sigs.k8s.io/yaml"

	"rekindle/agent/pki"
)

// generations returns authorities, and the entries that a keyset has for them. Their IDs exceed 64 bits, and do not sort as text.
func generations(t testing.TB) (all []*pki.Authority, keys []map[string]any) {
	t.Helper()
	for _, id := range []string{"99999999999999999999999", "100000000000000000000000", "100000000000000000000001"} {
		a, err := pki.New(pki.Kubernetes, pki.Algorithms[0], time.Hour, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		private, err := a.KeyPEM()
		if err != nil {
			t.Fatal(err)
		}
		all, keys = append(all, a), append(keys, map[string]any{"id": id, "publicMaterial": a.CertificatePEM(), "privateMaterial": private})
	}
	return all, keys
}

func keyset(t testing.TB, primary string, keys ...map[string]any) *fstest.MapFile {
	t.Helper()
	data, err := yaml.Marshal(map[string]any{"kind": "Keyset", "spec": map[string]any{"type": "Keypair", "primaryId": primary, "keys": keys}})
	if err != nil {
		t.Fatal(err)
	}
	return &fstest.MapFile{Data: data}
}

func TestGenerations(t *testing.T) {
	all, keys := generations(t)
	keys[2]["distrustTimestamp"] = "2026-01-02T03:04:05Z"
	for _, c := range []struct {
		name, keyset, primary string
		want                  []int // the signer first
	}{
		{"the primary signs", "kubernetes-ca", "99999999999999999999999", []int{0, 1}},
		{"or else the highest that is trusted", "kubernetes-ca", "", []int{1, 0}},
		{"under the name of older releases", "ca", "", []int{1, 0}},
	} {
		found, err := Authorities(fstest.MapFS{fileOf(c.keyset): keyset(t, c.primary, keys...)}, []string{pki.Kubernetes}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		var got []int
		for _, certificate := range found[0].Certificates {
			got = append(got, slices.IndexFunc(all, func(a *pki.Authority) bool { return a.Certificates[0].Equal(certificate) }))
		}
		if !slices.Equal(got, c.want) || pki.KeyID(found[0].Key.Public()) != pki.KeyID(all[c.want[0]].Key.Public()) {
			t.Errorf("%s: got the generations %v, want %v, and the first one's key", c.name, got, c.want)
		}
	}
}

// The manual has the operator add the peers' certificate to the clients' keyset, without its key.
func TestEtcdTrustsBothAuthoritiesOnce(t *testing.T) {
	all, keys := generations(t)
	added := map[string]any{"id": "200000000000000000000000", "publicMaterial": all[0].CertificatePEM()}
	found, err := Authorities(fstest.MapFS{
		fileOf("etcd-peers-ca-main"): keyset(t, "", keys[0]), fileOf("etcd-clients-ca"): keyset(t, "", keys[1], added),
	}, []string{pki.Etcd}, time.Now())
	if err != nil || len(found[0].Certificates) != 2 || !found[0].Certificates[0].Equal(all[0].Certificates[0]) {
		t.Errorf("got %+v, %v, want two certificates, with the peers' first", found, err)
	}
}

func TestTokenKeys(t *testing.T) {
	all, keys := generations(t)
	found, err := Authorities(fstest.MapFS{fileOf("service-account"): keyset(t, "", keys...)}, []string{pki.ServiceAccount}, time.Now())
	if err != nil || len(found[0].Keys) != 3 || len(found[0].Certificates) != 0 {
		t.Fatalf("got %+v, %v, want three keys", found, err)
	}

	// service-account.pub on kOps' masters
	der, err := x509.MarshalPKIXPublicKey(all[0].Key.Public())
	if err != nil {
		t.Fatal(err)
	}
	if public, err := pki.ParsePublicKeys(pem.EncodeToMemory(&pem.Block{Type: "RSA PUBLIC KEY", Bytes: der})); err != nil || len(public) != 1 {
		t.Errorf("got %v, %v, want one key", public, err)
	}
}

func TestBadKeysets(t *testing.T) {
	_, keys := generations(t)
	for want, file := range map[string]*fstest.MapFile{
		"not a Keyset":   {Data: []byte("privateMaterial: [hunter2")},
		"no primary key": keyset(t, "7", keys...),
		"does not match": keyset(t, "", map[string]any{"id": "1", "publicMaterial": keys[0]["publicMaterial"], "privateMaterial": keys[1]["privateMaterial"]}),
	} {
		_, err := Authorities(fstest.MapFS{fileOf("kubernetes-ca"): file}, []string{pki.Kubernetes}, time.Now())
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzKeyset(f *testing.F) {
	_, keys := generations(f)
	f.Add(keyset(f, "", keys...).Data)
	f.Fuzz(func(t *testing.T, data []byte) {
		found, err := Authorities(fstest.MapFS{fileOf("kubernetes-ca"): {Data: data}}, []string{pki.Kubernetes}, time.Now())
		if err == nil && found[0].Key == nil {
			t.Error("an authority without a key was accepted")
		}
	})
}
