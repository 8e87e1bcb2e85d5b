package pki

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"rekindle/agent/apply"
)

// Files is the subset of apply.Host that Scan needs.
type Files interface {
	Stat(path string) (apply.Entry, error)
	Read(path string) ([]byte, error)
	List(path string) ([]string, error)
}

// maxDepth bounds the walk below a directory.
const maxDepth = 3

// Scan checks every certificate in kubeadm's and the kubelet's directories, including those that the agent did not write.
func Scan(files Files, now time.Time) (*Expiry, error) {
	s := scanner{files: files, now: now, result: &Expiry{}}
	for _, root := range []struct {
		dir        string
		depth      int
		extensions []string
	}{
		{kubernetesDir, 0, []string{".conf"}},
		{pkiDir, maxDepth, []string{".crt", ".pem", ".key"}},
		{kubeletDir, maxDepth, []string{".crt", ".pem", ".key"}},
		{joinDir, 0, []string{".crt", ".key"}},
	} {
		if err := s.walk(root.dir, root.depth, root.extensions); err != nil {
			return nil, err
		}
	}
	for _, found := range s.found {
		if err := s.authority(found); err != nil {
			return nil, err
		}
	}
	s.dropDuplicates()
	for _, found := range s.found {
		if err := s.leaf(found); err != nil {
			return nil, err
		}
	}
	byName := func(a, b Certificate) int { return strings.Compare(a.Name, b.Name) }
	slices.SortStableFunc(s.result.Certificates, byName)
	slices.SortStableFunc(s.result.Authorities, byName)
	return s.result, nil
}

type scanner struct {
	files   Files
	now     time.Time
	found   []string
	bundles []bundle
	result  *Expiry
}

// bundle is a file of trusted CA certificates.
type bundle struct {
	path      string
	certs     []*x509.Certificate
	hasKey    bool // the signing key is stored next to it
	duplicate bool // duplicates a bundle that has the key
}

func (s *scanner) walk(dir string, depth int, extensions []string) error {
	names, err := s.files.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		file := path.Join(dir, name)
		entry, err := s.files.Stat(file)
		if err != nil {
			return err
		}
		switch {
		case entry.Kind == apply.KindDir && depth > 0:
			if err := s.walk(file, depth-1, extensions); err != nil {
				return err
			}
		case entry.Kind != apply.KindDir && entry.Kind != apply.KindOther && slices.Contains(extensions, path.Ext(name)):
			s.found = append(s.found, file)
		}
	}
	return nil
}

// read returns a file's content, or nil if it does not exist.
func (s *scanner) read(file string) ([]byte, error) {
	data, err := s.files.Read(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return data, err
}

// authority records file if it is a CA bundle.
func (s *scanner) authority(file string) error {
	if path.Ext(file) == ".conf" || path.Ext(file) == ".key" {
		return nil
	}
	data, err := s.read(file)
	if err != nil {
		return err
	}
	certs, err := ParseCertificates(data)
	if err != nil || !certs[0].IsCA {
		return nil // not a CA, or invalid; leaf reports it
	}
	one := authorityOf(file, certs[0], s.now)
	key, err := s.read(strings.TrimSuffix(file, path.Ext(file)) + ".key")
	if err != nil {
		return err
	}
	s.bundles = append(s.bundles, bundle{path: file, certs: certs, hasKey: key != nil})
	if key != nil { // only nodes that sign have it
		if signer, err := ParseKey(key); err != nil {
			one.State, one.Problem = Bad, err.Error()
		} else if !keyMatches(signer, certs[0].PublicKey) {
			one.State, one.Problem = Bad, "its key does not match"
		}
	}
	s.result.Authorities = append(s.result.Authorities, one)
	for i, other := range certs[1:] { // in a rotation
		s.result.Authorities = append(s.result.Authorities, Certificate{
			Name: fmt.Sprintf("%s, trusted %d", one.Name, i+2), Path: file, Expires: other.NotAfter.UTC(), State: Good,
		})
	}
	return nil
}

// dropDuplicates omits files that only duplicate the signing certificate of another bundle that has the key (plan.Authority.Signer).
func (s *scanner) dropDuplicates() {
	for i, b := range s.bundles {
		if !b.hasKey && slices.ContainsFunc(s.bundles, func(o bundle) bool { return o.hasKey && slices.ContainsFunc(o.certs, b.certs[0].Equal) }) {
			s.bundles[i].duplicate = true
			s.result.Authorities = slices.DeleteFunc(s.result.Authorities, func(c Certificate) bool { return c.Path == b.path })
		}
	}
}

// leaf records file unless it is a CA bundle.
func (s *scanner) leaf(file string) error {
	if slices.ContainsFunc(s.bundles, func(b bundle) bool { return b.path == file }) {
		return nil
	}
	data, err := s.read(file)
	if err != nil {
		return err
	}
	var leaf Leaf
	var parseErr error
	switch path.Ext(file) {
	case ".conf":
		if leaf.Certificate, leaf.Key, parseErr = ParseKubeconfig(data); parseErr == nil && leaf.Certificate == nil {
			return nil // no embedded certificate
		}
	case ".key":
		return s.checkOrphanKey(file)
	default:
		leaf.Certificate, leaf.Key, parseErr = splitPEM(data)
		if parseErr == nil && len(leaf.Certificate) == 0 && len(bytes.TrimSpace(data)) > 0 {
			return nil // a key in a .pem
		}
		if len(leaf.Key) == 0 {
			if leaf.Key, err = s.read(strings.TrimSuffix(file, path.Ext(file)) + ".key"); err != nil {
				return err
			}
		}
	}
	one := s.evaluate(file, leaf)
	if parseErr != nil {
		one.State, one.Problem = Bad, parseErr.Error()
	}
	s.result.Certificates = append(s.result.Certificates, one)
	return nil
}

// evaluate finds the CA that signed the certificate and evaluates the certificate against it.
func (s *scanner) evaluate(file string, leaf Leaf) Certificate {
	authority := ""
	if certs, err := ParseCertificates(leaf.Certificate); err == nil {
		for _, b := range s.bundles {
			if !b.duplicate && issuerOf(certs[0], b.certs) != nil {
				leaf.Trusted, authority = b.certs, nameOf(b.path)
				break
			}
		}
	}
	one := certificateOf(file, Evaluate(leaf, s.now))
	one.Authority = authority
	return one
}

// checkOrphanKey reports a key whose certificate is missing. Service account keys need no certificate.
func (s *scanner) checkOrphanKey(file string) error {
	base := strings.TrimSuffix(file, ".key")
	for _, ext := range []string{".crt", ".pem", ".pub"} {
		if slices.Contains(s.found, base+ext) {
			return nil
		}
		if data, err := s.read(base + ext); err != nil || data != nil {
			return err
		}
	}
	s.result.Certificates = append(s.result.Certificates, certificateOf(base+".crt", Verdict{State: Bad, Why: "it is missing, but its key exists"}))
	return nil
}
