package admin

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"

	"rekindle/agent/pki"
	"rekindle/agent/plan/encryption"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// AgainstImporting returns the reasons why the store's masters could not serve a snapshot.
func (o *Operator) AgainstImporting(ctx context.Context, s *Snapshot) ([]Objection, error) {
	var authority *pki.Authority
	record, err := (&pki.CAStore{Records: o.Store}).Record(ctx, pki.Kubernetes)
	if err == nil {
		authority, err = record.Authority()
	}
	if err != nil && !errors.Is(err, pki.ErrAbsent) {
		return nil, err
	}

	file := new(encryption.File)
	data, _, err := o.Store.Get(ctx, storekey.EncryptionConfig)
	if err == nil {
		file, err = encryption.Parse(data)
	}
	if err != nil && !errors.Is(err, store.ErrAbsent) {
		return nil, err
	}
	return slices.Concat(s.againstAuthority(authority), s.againstEncryption(file)), nil
}

// certificateBundle finds PEM text inside an object in protobuf.
var certificateBundle = regexp.MustCompile(`(?s)-----BEGIN CERTIFICATE-----.*-----END CERTIFICATE-----`)

// againstAuthority checks that the snapshot's pods trust the store's signer. a may be nil.
func (s *Snapshot) againstAuthority(a *pki.Authority) []Objection {
	const harm = ", so the old nodes, kubeconfigs and tokens would not be valid"
	if a == nil {
		return []Objection{{
			Why:    "the store has no CAs" + harm,
			Remedy: "run `rekindle pki import` first. If pki.authorities names them, or they are lost, go on",
		}}
	}

	signer := pki.KeyID(a.Certificates[0].PublicKey)
	isSigner := func(c *x509.Certificate) bool { return pki.KeyID(c.PublicKey) == signer }
	trusted, err := pki.ParseCertificates(certificateBundle.Find(s.rootCA))
	if err != nil || slices.ContainsFunc(trusted, isSigner) { // an encrypted ConfigMap tells nothing
		return nil
	}
	return []Objection{{
		Why:    "the snapshot's cluster has another CA than the store" + harm,
		Remedy: "check that it is the right snapshot, or run `rekindle pki import` with its keys into an unused store",
	}}
}

// againstEncryption checks that the file reads every kind of Secret in the snapshot.
func (s *Snapshot) againstEncryption(file *encryption.File) (all []Objection) {
	const remedy = "give `rekindle pki import` the old API server's file with --encryption-config"
	for _, provider := range slices.Sorted(maps.Keys(s.Secrets)) {
		secret := s.Secrets[provider]
		if !file.Opens(secret.Key, secret.Value) {
			all = append(all, Objection{fmt.Sprintf("the store has no key that decrypts the Secrets of %q", provider), remedy})
		}
	}

	if len(s.plain) > 0 && !file.Opens(nil, []byte(plainSecret)) {
		why := "the store's EncryptionConfiguration lacks the provider identity, and the snapshot has " + Count(len(s.plain), "plain Secret")
		all = append(all, Objection{why, remedy})
	}
	return all
}
