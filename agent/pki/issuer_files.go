package pki

import (
	"bytes"
	"fmt"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
)

// The modes of public files and of files that contain a key.
const (
	publicMode plan.Mode = 0o644
	secretMode plan.Mode = 0o600
)

// files returns the files of all authorities and certificates in the plan. Unchanged files match the disk byte for byte.
func (b *batch) files() ([]apply.IssuedFile, error) {
	var all []apply.IssuedFile
	add := func(path string, mode plan.Mode, content []byte, why string) {
		all = append(all, apply.IssuedFile{File: apply.File{Path: path, Mode: mode, Content: content}, Why: why})
	}
	for _, name := range Names {
		a := b.authorities[name]
		if a == nil {
			continue
		}
		certs, key, err := a.content()
		if err != nil {
			return nil, fmt.Errorf("pki: %w", err)
		}
		add(a.want.Path, publicMode, certs, a.changeReason(a.certPEM, certs))
		if a.want.Key != "" {
			add(a.want.Key, secretMode, key, a.changeReason(a.keyPEM, key))
		}
		if a.want.Signer != "" {
			signer := a.signer()
			add(a.want.Signer, publicMode, signer, a.changeReason(a.signerPEM, signer))
		}
	}
	for _, leaf := range b.leaves {
		content, key, why := []byte(nil), []byte(nil), leaf.verdict.Why
		if !b.dry || leaf.verdict.State == Good {
			var err error
			if content, why, err = leaf.content(b.file); err != nil {
				return nil, fmt.Errorf("pki: certificate %s: %w", leaf.Path, err)
			}
			key = leaf.Leaf.Key
		}
		if leaf.Cert.Key == "" {
			add(leaf.Path, secretMode, content, why)
			continue
		}
		add(leaf.Path, publicMode, content, why)
		add(leaf.Cert.Key, secretMode, key, why)
	}
	return all, nil
}

// content returns the authority's certificate and key files, or nil if there is no authority yet.
func (a *authorityState) content() (certs, key []byte, err error) {
	if a.desired == nil {
		return nil, nil, nil
	}
	certs = a.desired.CertificatePEM()
	if a.want.Key != "" && a.desired.Key != nil {
		key, err = a.desired.KeyPEM()
	}
	return certs, key, err
}

// signer returns only the signing certificate, as PEM.
func (a *authorityState) signer() []byte {
	if a.desired == nil || len(a.desired.Certificates) == 0 {
		return nil
	}
	return encodeCertificate(a.desired.Certificates[0])
}

// content returns the certificate's file and, if it changed, the reason.
func (l *leafState) content(read func(path string) ([]byte, error)) (content []byte, why string, err error) {
	switch {
	case l.Cert.Key != "":
		return l.Certificate, l.why, nil
	case l.Kubeconfig == "" && l.why != "":
		return append(bytes.Clone(l.Certificate), l.Leaf.Key...), l.why, nil
	}
	old, err := read(l.Path)
	if err != nil || l.Kubeconfig == "" {
		return old, "", err
	}
	content, err = Kubeconfig(l.Kubeconfig, l.CommonName, l.authority.desired.CertificatePEM(), l.Certificate, l.Leaf.Key)
	if l.why == "" && !bytes.Equal(old, content) {
		return content, "its server or CA bundle changed", err
	}
	return content, l.why, err
}

// readBack checks that the next Ensure will be able to load every new file.
func (b *batch) readBack(held []apply.IssuedFile) error {
	contents, fresh := map[string][]byte{}, map[string]bool{}
	for _, file := range held {
		if len(file.Content) == 0 {
			return fmt.Errorf("pki: %s: it would be empty", file.Path)
		}
		contents[file.Path], fresh[file.Path] = file.Content, file.Why != ""
	}
	read := func(path string) ([]byte, error) { return contents[path], nil }
	for _, a := range b.authorities {
		if !fresh[a.want.Path] && !fresh[a.want.Key] {
			continue
		}
		reloaded, err := loadAuthority(a.want, read)
		if err == nil {
			err = reloaded.parseErr
		}
		if err == nil {
			err = reloaded.disk.validate()
		}
		if err != nil {
			return fmt.Errorf("pki: CA %s: read back: %w", a.want.Name, err)
		}
	}
	for _, leaf := range b.leaves {
		reloaded := *leaf
		if !fresh[leaf.Path] {
			continue
		}
		if err := reloaded.load(read); err != nil {
			return fmt.Errorf("pki: certificate %s: read back: %w", leaf.Path, err)
		}
		if reloaded.verdict.State == Bad {
			return fmt.Errorf("pki: certificate %s: read back: %s", leaf.Path, reloaded.verdict.Why)
		}
	}
	return nil
}
