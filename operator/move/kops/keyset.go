package kops

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"path"
	"slices"
	"time"

	"sigs.k8s.io/yaml"

	"rekindle/agent/pki"
)

// sources maps the authorities to kOps' keysets.
var sources = []struct {
	authority string
	signers   []string // the first that exists signs; older releases of kOps used the later names
	trusted   string   // a second keyset that is only trusted
}{
	{authority: pki.Kubernetes, signers: []string{"kubernetes-ca", "ca"}},
	// kOps has one CA for etcd's peers and another for its clients. A member must be a peer first of all.
	{authority: pki.Etcd, signers: []string{"etcd-peers-ca-main"}, trusted: "etcd-clients-ca"},
	{authority: pki.FrontProxy, signers: []string{"apiserver-aggregator-ca"}},
	{authority: pki.ServiceAccount, signers: []string{"service-account", "master"}},
}

// HasKeysets reports whether a directory is a cluster's in a state store.
func HasKeysets(state fs.FS) bool {
	found, _ := fs.Glob(state, keysets+"/*/keyset.yaml") // the pattern is valid
	return len(found) > 0
}

// Authorities reads the keysets with all their trusted generations. If only is not nil, it selects which to read.
func Authorities(state fs.FS, only []string, now time.Time) (found []pki.Import, err error) {
	var errs []error
	for _, source := range sources {
		if only != nil && !slices.Contains(only, source.authority) {
			continue
		}

		at := slices.IndexFunc(source.signers, func(name string) bool { _, err := fs.Stat(state, fileOf(name)); return err == nil })
		if at < 0 {
			errs = append(errs, fmt.Errorf("%s is missing: copy all of pki/private, or leave %s out with --only", fileOf(source.signers[0]), source.authority))
			continue
		}
		files := []string{fileOf(source.signers[at])}
		if source.trusted != "" {
			files = append(files, fileOf(source.trusted))
		}

		a, err := authorityOf(state, source.authority, files)
		if err == nil {
			err = a.Check(now)
		}
		found, errs = append(found, pki.Import{Authority: a, Files: files}), append(errs, err)
	}
	return found, errors.Join(errs...)
}

func fileOf(keyset string) string { return path.Join(keysets, keyset, "keyset.yaml") }

// authorityOf makes an authority that trusts all the files' keys, and signs with the first one's primary.
func authorityOf(state fs.FS, name string, files []string) (*pki.Authority, error) {
	a := &pki.Authority{Name: name}
	for _, file := range files {
		keys, err := readKeyset(state, file)
		if err == nil && a.Key == nil {
			a.Key, err = pki.ParseKey(keys[0].PrivateMaterial)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}

		for _, k := range keys {
			certificates, err := pki.ParseCertificates(k.PublicMaterial)
			if err != nil {
				return nil, fmt.Errorf("%s: key %s: %w", file, k.ID, err)
			}
			if !slices.ContainsFunc(a.Certificates, certificates[0].Equal) {
				a.Certificates = append(a.Certificates, certificates[0])
			}
		}
	}

	if name == pki.ServiceAccount { // kOps wraps these keys in certificates, too
		a.Certificates = slices.CompactFunc(a.Certificates, sameKey)
		for _, certificate := range a.Certificates {
			a.Keys = append(a.Keys, certificate.PublicKey)
		}
		a.Certificates = nil
	}
	if n := len(a.Keys) + len(a.Certificates); n > pki.MaxGenerations {
		return nil, fmt.Errorf("%s has %d trusted keys, and the limit is %d: run `kops distrust keypair`", files[0], n, pki.MaxGenerations)
	}
	return a, nil
}

func sameKey(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

// key is a KeysetItem of pkg/apis/kops/v1alpha2/keyset.go.
type key struct {
	ID                string // decimal, and too large for 64 bits
	DistrustTimestamp string
	PublicMaterial    []byte
	PrivateMaterial   []byte
}

// readKeyset returns a keyset's trusted keys, the primary first. Without primaryId that is the highest ID (upup/pkg/fi/clientset_castore.go).
func readKeyset(state fs.FS, file string) ([]key, error) {
	data, err := fs.ReadFile(state, file)
	if err != nil {
		return nil, err
	}
	var keyset struct {
		Kind string
		Spec struct {
			PrimaryID string
			Keys      []key
		}
	}
	if yaml.Unmarshal(data, &keyset) != nil || keyset.Kind != "Keyset" { // the error could quote a key
		return nil, errors.New("not a Keyset, or damaged: copy the object again")
	}

	keys := slices.DeleteFunc(keyset.Spec.Keys, func(k key) bool { return k.DistrustTimestamp != "" || len(k.PublicMaterial) == 0 })
	slices.SortStableFunc(keys, func(a, b key) int { return numberOf(b.ID).Cmp(numberOf(a.ID)) })
	primary := slices.IndexFunc(keys, func(k key) bool {
		return k.ID == keyset.Spec.PrimaryID || keyset.Spec.PrimaryID == "" && len(k.PrivateMaterial) > 0
	})
	if primary < 0 {
		return nil, errors.New("it has no primary key that is trusted: see `kops get keypairs`")
	}
	first := keys[primary]
	return slices.Insert(slices.Delete(keys, primary, primary+1), 0, first), nil
}

func numberOf(id string) *big.Int {
	if n, ok := new(big.Int).SetString(id, 10); ok {
		return n
	}
	return new(big.Int)
}
