package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

// certFile is one file of the plan's CAs and certificates.
type certFile struct {
	path   string
	owner  string
	leaf   bool // belongs to a leaf certificate, not a CA
	secret bool // it holds a private key
}

// certFiles returns the files of the plan's CAs and certificates in write order. CAs come first, so a program that sees a certificate
// from a new CA finds that CA on disk. A key comes before its certificate, because programs watch the certificate and then load the
// key. An interruption between the two leaves a mismatched key pair, which Ensure replaces.
func certFiles(p *plan.Plan) []certFile {
	var files []certFile
	for _, authority := range p.Authorities {
		owner := "CA " + authority.Name
		if authority.Key != "" {
			files = append(files, certFile{path: authority.Key, owner: owner, secret: true})
		}
		if authority.Signer != "" {
			files = append(files, certFile{path: authority.Signer, owner: owner})
		}
		files = append(files, certFile{path: authority.Path, owner: owner})
	}
	for _, cert := range p.Certs {
		owner := "certificate " + cert.Path
		if cert.Key != "" {
			files = append(files, certFile{path: cert.Key, owner: owner, leaf: true, secret: true})
		}
		files = append(files, certFile{path: cert.Path, owner: owner, leaf: true, secret: cert.Key == ""})
	}
	return files
}

// toBeIssued is a preview's placeholder for the digest of a file that is not issued yet.
const toBeIssued = "to be issued"

// ensureCerts issues or validates every CA and certificate, and adds their files to the desired state.
func (a *pass) ensureCerts(ctx context.Context) error {
	if a.Certs == nil {
		return errors.New("certs: no certificate issuer is configured")
	}
	ctx, done := withWait(ctx, a.limit.Join, "certs: hold", "the CAs and this node's signed certificates")
	defer done()
	held, warnings, err := a.Certs.Ensure(ctx, a.plan, a.dry)
	if err != nil {
		return err
	}
	for _, h := range held {
		a.issued[h.Path] = h
	}
	var errs errorList
	files := certFiles(a.plan)
	for _, f := range files {
		h, ok := a.issued[f.path]
		if f.secret && h.Mode == 0 {
			h.Mode = 0o600
		}
		switch {
		case !ok: // otherwise the file, possibly a key, would be pruned
			errs = append(errs, fmt.Errorf("%s: the issuer did not return %s", f.owner, f.path))
		case len(h.Content) == 0 && !a.dry:
			errs = append(errs, fmt.Errorf("%s: %s would be empty", f.owner, f.path))
		case f.secret && h.Mode&0o077 != 0:
			errs = append(errs, fmt.Errorf("%s: %s would be readable by other users (mode %04o)", f.owner, f.path, h.Mode))
		}
		if a.addFile(f.path, h.Mode, h.Content); h.Content == nil {
			a.sums[f.path] = toBeIssued
		}
	}
	for p := range a.issued {
		if !slices.ContainsFunc(files, func(f certFile) bool { return f.path == p }) {
			errs = append(errs, fmt.Errorf("%s: issued, but not in the plan", p))
		}
	}
	for _, warning := range warnings {
		a.warn(warning)
	}
	return reasons.Fail(reasons.PKIBlocked, "", errs.err())
}

// compareCert returns the change that a CA or certificate file needs, or nil.
func (a *pass) compareCert(ctx context.Context, file certFile) (*Change, error) {
	h := a.issued[file.path]
	change, err := a.compare(a.want[file.path])
	if h.Content == nil && change == nil && err == nil {
		change = &Change{Action: "update", Name: file.path} // the existing file is empty
	}
	if change == nil || err != nil {
		return nil, err
	}
	change.Kind = "cert"
	if change.Action == "chmod" {
		return change, nil
	}
	if change.Drift, err = a.drifted(ctx, file.path); err != nil {
		return nil, err
	}
	if h.Why != "" {
		change.Detail = h.Why
		if file.leaf && change.Action == "update" {
			change.Action = "renew"
		}
	}
	if h.Content == nil {
		change.Detail = "would issue: " + h.Why
	}
	return change, nil
}

// drifted reports whether a file differs from what the last apply wrote. For a reissued file the plan cannot show this, because the
// desired content has changed too.
func (a *pass) drifted(ctx context.Context, path string) (bool, error) {
	owned, known := a.old.Files[path]
	if !known || a.old.InProgress {
		return false, nil
	}
	entry, err := a.Host.Stat(path)
	if err != nil || entry.Kind != KindFile {
		return true, err
	}
	sum, err := a.Host.Sum(ctx, path)
	return sum != owned.SHA256, err
}
