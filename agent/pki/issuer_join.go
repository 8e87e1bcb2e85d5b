package pki

import (
	"context"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
)

// join requests the certificates that this node cannot sign from a master, with one request per authority.
func (b *batch) join(ctx context.Context) error {
	var errs []error
	for _, name := range Names {
		var pending []*leafState
		for _, leaf := range b.leaves {
			if leaf.Join != "" && leaf.Authority == name && leaf.verdict.State != Good {
				pending = append(pending, leaf)
			}
		}
		if len(pending) > 0 {
			errs = append(errs, b.request(ctx, b.authorities[name].desired.Certificates, pending))
		}
	}
	return errors.Join(errs...)
}

func (b *batch) request(ctx context.Context, roots []*x509.Certificate, pending []*leafState) error {
	keys := make([]crypto.Signer, len(pending))
	requests := make([]Request, len(pending))
	limit := min(b.timeout(), maxWait)
	for i, leaf := range pending {
		if leaf.verdict.State == Bad {
			limit = b.timeout()
		}
		var err error
		if keys[i], err = b.newKey(leaf); err != nil {
			return err
		}
		if requests[i].CSR, err = NewCSR(leaf.Spec, keys[i]); err != nil {
			return fmt.Errorf("pki: certificate %s: %w", leaf.Path, err)
		}
		requests[i].Name = leaf.Join
	}
	signed, err := b.send(ctx, limit, roots, requests)
	if err != nil {
		return b.joinFailed(pending, err)
	}
	var errs []error
	for i, leaf := range pending {
		if err := b.acceptSigned(leaf, signed[i], keys[i]); err != nil {
			errs = append(errs, b.renewalFailed(leaf, err))
		}
	}
	return errors.Join(errs...)
}

// joinFailed handles a failed join request. Certificates that are still usable get a warning. The others share one error, since the
// cause is the same.
func (b *batch) joinFailed(pending []*leafState, err error) error {
	var bad []*leafState
	for _, leaf := range pending {
		if leaf.verdict.State == Bad {
			bad = append(bad, leaf)
		} else if err := b.renewalFailed(leaf, err); err != nil {
			return err
		}
	}
	switch len(bad) {
	case 0:
		return nil
	case 1:
		return b.renewalFailed(bad[0], err)
	}
	return fmt.Errorf("pki: %d certificates, the first %s (%s): %w", len(bad), bad[0].Path, bad[0].verdict.Why, err)
}

// send submits the requests and waits up to limit for a master to sign them.
func (b *batch) send(ctx context.Context, limit time.Duration, roots []*x509.Certificate, requests []Request) ([][]byte, error) {
	if b.Issuer.Join == nil {
		return nil, errors.New("this node cannot sign it and has no join client")
	}
	sendCtx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("join: timed out after %s: %w", limit, context.DeadlineExceeded))
	defer cancel()
	defer progress.Waiting(sendCtx, "pki: join", "a master that signs this node's certificates")()
	signed, err := b.Issuer.Join.Join(sendCtx, roots, requests)
	switch {
	case err != nil:
		return nil, err // even on timeout, because err includes the masters' responses
	case len(signed) != len(requests):
		return nil, fmt.Errorf("the master sent %d certificates for %d requests", len(signed), len(requests))
	}
	return signed, nil
}

// acceptSigned validates and accepts a certificate from a master.
func (b *batch) acceptSigned(leaf *leafState, der []byte, key crypto.Signer) error {
	cert, err := x509.ParseCertificate(der)
	if err == nil {
		err = b.accept(leaf, cert, key)
	}
	if err != nil {
		return reasons.Fail(reasons.JoinRefused, "use the same agent version and cluster.yaml on masters and nodes",
			fmt.Errorf("certificate from the master: %w", err))
	}
	return nil
}
