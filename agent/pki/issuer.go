package pki

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"time"

	"rekindle/agent/apply"
	"rekindle/agent/plan"
	"rekindle/agent/status"
)

// Issuer provides and renews the files for the plan's authorities and certificates. It implements apply.Certs.
type Issuer struct {
	// Source must not create an authority that already exists on this node's disk. See CAStore.Evidence.
	Source Source
	Join   Joiner // nil on nodes that sign everything themselves
	// Read reads a file on the node. It returns fs.ErrNotExist if the file is missing.
	Read func(path string) ([]byte, error)
	// Instance makes nodes renew at different times.
	Instance  string
	Algorithm string        // for new keys, one of Algorithms; defaults to ECDSA-P256
	Timeout   time.Duration // bounds essential waits: for the authorities or a first certificate
	Logger    *slog.Logger  // may be nil
	// Observe, if set, receives the node's authorities and certificates after each successful Ensure, except in a dry run.
	Observe func([]status.Authority, []status.Certificate)
}

var _ apply.Certs = (*Issuer)(nil)

// defaultTimeout applies when Issuer.Timeout is zero.
const defaultTimeout = 15 * time.Minute

// maxWait bounds non-essential waits: a renewal, or comparing an authority on disk with the store. The next resync retries.
const maxWait = time.Minute

// Ensure returns every file of the plan's authorities and certificates (see apply.Certs).
func (i *Issuer) Ensure(ctx context.Context, p *plan.Plan, dry bool) ([]apply.IssuedFile, []string, error) {
	b := batch{Issuer: i, dry: dry, log: cmp.Or(i.Logger, slog.New(slog.DiscardHandler)), authorities: map[string]*authorityState{}}
	err := b.fetch(ctx, p.Authorities)
	if err == nil {
		err = b.loadLeaves(p.Certs)
	}
	if err == nil && !dry {
		err = errors.Join(b.sign(), b.join(ctx))
	}
	if err != nil {
		return nil, b.warnings, err
	}
	held, err := b.files()
	if err == nil && !dry {
		err = b.readBack(held)
	}
	if err != nil {
		return nil, b.warnings, err
	}
	if i.Observe != nil && !dry {
		i.Observe(b.inventory())
	}
	return held, b.warnings, nil
}

// batch holds the state of one Ensure call.
type batch struct {
	*Issuer
	dry bool
	log *slog.Logger

	authorities map[string]*authorityState
	leaves      []*leafState
	warnings    []string
}

// warn adds a warning for the engine to log and display.
func (b *batch) warn(text string) { b.warnings = append(b.warnings, text) }

func (i *Issuer) timeout() time.Duration { return cmp.Or(i.Timeout, defaultTimeout) }

// file returns a file's content, or nil if path is empty or does not exist.
func (i *Issuer) file(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	data, err := i.Read(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, nil
	case err != nil:
		return nil, err
	case data == nil: // distinguish an empty file from a missing one
		return []byte{}, nil
	}
	return data, nil
}

// inventory returns the status of the node's authorities and certificates.
func (b *batch) inventory() (authorities []status.Authority, certificates []status.Certificate) {
	for _, name := range Names {
		a := b.authorities[name]
		if a == nil {
			continue
		}
		one := status.Authority{Name: name, Fingerprint: a.desired.Fingerprint(), Rotating: len(a.desired.Certificates)+len(a.desired.Keys) > 1}
		if name != ServiceAccount {
			one.NotAfter = a.desired.Certificates[0].NotAfter.UTC()
		}
		authorities = append(authorities, one)
	}
	for _, leaf := range b.leaves {
		one := status.Certificate{
			Path: leaf.Path, CommonName: leaf.CommonName, Authority: leaf.Authority,
			NotAfter: leaf.verdict.Certificate.NotAfter.UTC(), RenewAfter: leaf.verdict.Renew.UTC(), By: status.BySelf,
		}
		if leaf.Cert.Join != "" {
			one.By = status.ByJoin
		}
		certificates = append(certificates, one)
	}
	return authorities, certificates
}
