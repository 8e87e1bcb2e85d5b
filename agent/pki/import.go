package pki

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"rekindle/agent/status/reasons"
)

// layout lists the files in which a tool stores an authority. All existing certificates are imported, but only the first existing key.
type layout struct {
	authority    string
	certificates []string
	keys         []string
}

// layouts covers kubeadm (/etc/kubernetes/pki) and kube-aws (credentials/). kube-aws uses one CA for everything, unless a separate
// worker-ca signs kubelet certificates. Its early versions signed service account tokens with the API server's key.
var layouts = []layout{
	// kubeadm
	{Kubernetes, []string{"ca.crt"}, []string{"ca.key"}},
	{Etcd, []string{"etcd/ca.crt"}, []string{"etcd/ca.key"}},
	{FrontProxy, []string{"front-proxy-ca.crt"}, []string{"front-proxy-ca.key"}},
	{ServiceAccount, []string{"sa.pub"}, []string{"sa.key"}},
	// kube-aws
	{Kubernetes, []string{"ca.pem", "worker-ca.pem"}, []string{"ca-key.pem", "worker-ca-key.pem"}},
	{ServiceAccount, nil, []string{"service-account-key.pem", "apiserver-key.pem"}},
}

// kubeAWSEtcd is the etcd trust bundle of kube-aws. It has no key of its own.
const kubeAWSEtcd = "etcd-trusted-ca.pem"

// Import is an authority that was found in a directory.
type Import struct {
	*Authority
	Files []string // the source files
}

// FindImports reads and validates the authorities in a kubeadm or kube-aws directory. If only is not nil, it selects which to read.
// All errors are reported together, and notes explains any skipped files.
func FindImports(dir fs.FS, only []string, now time.Time) (found []Import, notes []string, err error) {
	var errs []error
	for _, l := range layouts {
		if only != nil && !slices.Contains(only, l.authority) {
			continue
		}
		one, err := l.read(dir, now)
		switch {
		case err != nil:
			errs = append(errs, err)
		case one == nil:
		case slices.ContainsFunc(found, func(i Import) bool { return i.Name == one.Name }):
			errs = append(errs, blocked("keep only one tool's files in the directory",
				fmt.Errorf("%s: found under kubeadm's names and under kube-aws's", one.Name)))
		default:
			found = append(found, *one)
		}
	}
	if only == nil || slices.Contains(only, Etcd) {
		note, err := noteEtcd(dir, found)
		errs = append(errs, err)
		notes = append(notes, note...)
	}
	if err := errors.Join(errs...); err != nil {
		return nil, nil, err
	}
	if len(found) == 0 {
		return nil, nil, blocked("name the directory with ca.crt and ca.key (kubeadm), pki/private (kOps), or ca.pem and ca-key.pem (kube-aws)",
			errors.New("no CA in it"))
	}
	return found, notes, nil
}

// read returns the layout's authority, or nil if the directory has none of its files.
func (l layout) read(dir fs.FS, now time.Time) (*Import, error) {
	var trusted []byte
	var files []string
	for _, file := range l.certificates {
		data, err := readPEM(dir, file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		trusted = append(append(trusted, data...), '\n')
		files = append(files, file)
	}
	key, from, err := l.key(dir)
	if err != nil {
		return nil, err
	}
	switch {
	case from == "" && trusted == nil:
		return nil, nil
	case from == "" && l.keys[0] == "sa.key": // sa.pub is enough to verify tokens, but not to sign them
		return nil, blocked("add sa.key", errors.New("sa.pub without its private key"))
	case from == "":
		return nil, blocked("add "+l.keys[0]+", or leave the CA out with --only",
			fmt.Errorf("%s: no key beside it (%s)", files[0], l.keys[0]))
	case trusted == nil && l.authority != ServiceAccount:
		return nil, blocked("add "+l.certificates[0], fmt.Errorf("%s: no certificate beside it (%s)", from, l.certificates[0]))
	}
	files = append(files, from)
	a, err := Parse(l.authority, trusted, key)
	if err == nil {
		a.Certificates = distinct(a.Certificates)
		err = a.check(now)
	}
	if err != nil {
		return nil, blocked("correct the files, or leave the CA out with --only", fmt.Errorf("%s: %v: %w", l.authority, files, err))
	}
	return &Import{Authority: a, Files: files}, nil
}

func (l layout) key(dir fs.FS) (data []byte, file string, err error) {
	for _, file := range l.keys {
		data, err := readPEM(dir, file)
		if err == nil {
			return data, file, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return nil, "", err
		}
		if _, err := fs.Stat(dir, file+".enc"); err == nil {
			return nil, "", blocked("decrypt it: aws kms decrypt --ciphertext-blob fileb://"+file+".enc --query Plaintext "+
				"--output text | base64 -d > "+file, fmt.Errorf("%s.enc: encrypted by kube-aws with KMS", file))
		}
	}
	return nil, "", nil
}

func readPEM(dir fs.FS, file string) ([]byte, error) {
	info, err := fs.Stat(dir, file)
	if err != nil {
		return nil, err
	}
	if info.Size() == 0 || info.Size() > maxPEM {
		return nil, fmt.Errorf("%s: %d bytes: want 1 to %d", file, info.Size(), maxPEM)
	}
	return fs.ReadFile(dir, file)
}

// noteEtcd explains why kube-aws's etcd-trusted-ca.pem is not imported. It usually equals ca.pem, which would give every node
// certificate access to etcd.
func noteEtcd(dir fs.FS, found []Import) ([]string, error) {
	data, err := readPEM(dir, kubeAWSEtcd)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	trusted, err := ParseCertificates(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", kubeAWSEtcd, err)
	}
	at := slices.IndexFunc(found, func(i Import) bool { return i.Name == Kubernetes })
	if slices.ContainsFunc(found, func(i Import) bool { return i.Name == Etcd }) {
		return []string{kubeAWSEtcd + ": skipped: etcd/ca.crt takes precedence"}, nil
	}
	for _, certificate := range trusted {
		if at < 0 || !slices.ContainsFunc(found[at].Certificates, certificate.Equal) {
			return nil, blocked("give its certificate and key as etcd/ca.crt and etcd/ca.key, or leave etcd out with --only",
				fmt.Errorf("%s: a separate CA whose key kube-aws does not store", kubeAWSEtcd))
		}
	}
	return []string{kubeAWSEtcd + ": skipped: it is the cluster's CA, so every node's certificate would grant access to etcd; " +
		"etcd gets a CA of its own"}, nil
}

// CheckImport reports whether the store already holds this authority. It fails if the store holds a different one with that name.
func (s *CAStore) CheckImport(ctx context.Context, a *Authority) (stored bool, err error) {
	record, err := s.Record(ctx, a.Name)
	if errors.Is(err, ErrAbsent) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, s.checkSame(record, a)
}

func (s *CAStore) checkSame(record *Record, a *Authority) error {
	stored, err := record.Authority()
	if err != nil {
		return err
	}
	if stored.Fingerprint() == a.Fingerprint() {
		return nil
	}
	return reasons.Fail(reasons.PKIBlocked, "a second CA would lock the cluster's nodes out: to replace the one in "+
		"the store, `rekindle pki rotate STORE begin "+a.Name+"`; to import another cluster's, use a separate store",
		fmt.Errorf("CA %s: the store has %s since %s, and this is %s", a.Name, stored.Fingerprint(),
			record.Created.Format(time.RFC3339), a.Fingerprint()))
}

// Import stores an authority unless it is already stored. It fails if the store holds a different one with that name.
func (s *CAStore) Import(ctx context.Context, a *Authority) (created bool, err error) {
	record, err := s.Record(ctx, a.Name)
	if created = errors.Is(err, ErrAbsent); created {
		record, err = s.createRecord(ctx, a.Name, func() (*Authority, error) { return a, nil })
	}
	if err == nil {
		err = s.checkSame(record, a)
	}
	if err != nil {
		return false, err
	}
	_, err = s.publishRecord(ctx, record) // also repairs the public bundle of an existing authority
	return created, err
}

// distinct removes duplicate certificates. kube-aws's files are often links to one another.
func distinct(all []*x509.Certificate) []*x509.Certificate {
	var out []*x509.Certificate
	for _, certificate := range all {
		if !slices.ContainsFunc(out, certificate.Equal) {
			out = append(out, certificate)
		}
	}
	return out
}
