package pki

import (
	"bytes"
	"context"
	"crypto"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/internal/sleep"
)

// authorityState holds the current and desired state of one of the plan's authorities.
type authorityState struct {
	want plan.Authority
	// The state on disk: the file contents (nil if missing), the parsed authority (nil if unreadable) and any parse error.
	certPEM, keyPEM, signerPEM []byte
	disk                       *Authority
	parseErr                   error

	desired *Authority // the desired state; nil in a dry run with nothing on disk
	warning string
}

// fetch loads all authorities concurrently.
func (b *batch) fetch(ctx context.Context, wanted []plan.Authority) error {
	all := make([]*authorityState, len(wanted))
	group, ctx := errgroup.WithContext(ctx)
	for i, want := range wanted {
		group.Go(func() error {
			a, err := loadAuthority(want, b.file)
			switch {
			case err != nil:
			case b.dry:
				a.desired = a.disk
			default:
				err = b.refresh(ctx, a)
			}
			if err != nil {
				return fmt.Errorf("pki: %w", err)
			}
			all[i] = a
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for _, a := range all {
		b.authorities[a.want.Name] = a
		if a.warning != "" {
			b.warn(a.warning)
		}
	}
	return nil
}

// loadAuthority reads an authority's files.
func loadAuthority(want plan.Authority, read func(path string) ([]byte, error)) (a *authorityState, err error) {
	a = &authorityState{want: want}
	for _, file := range []struct {
		path string
		into *[]byte
	}{{want.Path, &a.certPEM}, {want.Key, &a.keyPEM}, {want.Signer, &a.signerPEM}} {
		if *file.into, err = read(file.path); err != nil {
			return nil, fmt.Errorf("CA %s: %w", want.Name, err)
		}
	}
	found := &Authority{Name: want.Name}
	if a.parseErr = found.parseBundle(a.certPEM); a.parseErr != nil {
		return a, nil
	}
	a.disk = found
	if want.Key != "" {
		found.Key, a.parseErr = ParseKey(a.keyPEM)
	}
	return a, nil
}

// refresh fetches the authority from the source. If that fails, it falls back to a usable copy on disk.
func (b *batch) refresh(ctx context.Context, a *authorityState) error {
	limit, diskErr := b.timeout(), a.checkDisk()
	if diskErr == nil {
		limit = min(limit, maxWait)
	}
	name := "pki: " + a.want.Name
	fetchCtx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%s: timed out after %s: %w", name, limit, context.DeadlineExceeded))
	defer cancel()
	wait := progress.WaitingOn(fetchCtx, name, "the CA, from the store")
	defer wait.Done()
	fetched, err := b.read(fetchCtx, a, wait)
	switch {
	case err == nil:
		return a.adopt(fetched)
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case diskErr != nil:
		return fmt.Errorf("CA %s: %w", a.want.Name, err)
	}
	a.desired = a.disk
	a.warning = fmt.Sprintf("CA %s: %v; the copy on this node's disk stays in use", a.want.Name, err)
	return nil
}

// checkDisk returns an error if the copy on disk is unusable without the store.
func (a *authorityState) checkDisk() error {
	if a.parseErr != nil {
		return a.parseErr
	}
	return a.disk.Check(time.Now())
}

// read gets the authority from the source. A node that needs only the public bundle waits for the first master to create it.
func (b *batch) read(ctx context.Context, a *authorityState, wait *progress.Ongoing) (fetched *Authority, err error) {
	if a.want.Key != "" {
		return b.Source.Private(ctx, a.want.Name)
	}

	// With a copy on disk, the authority was already created, so waiting is pointless.
	awaited := func(err error) bool { return errors.Is(err, ErrAbsent) && a.disk == nil }
	retry := sleep.Retry{First: time.Second, Last: 8 * time.Second, If: awaited, Notify: func(_ int, err error) { wait.Update(err.Error()) }}
	_ = retry.Do(ctx, func(ctx context.Context) error { // err is the last attempt's
		fetched, err = b.Source.Public(ctx, a.want.Name)
		return err
	})
	if awaited(err) {
		return nil, reasons.Fail(reasons.PKIBlocked, "a master creates it: run `rekindle status` on a master",
			fmt.Errorf("%w: %w", err, context.Cause(ctx)))
	}
	return fetched, err
}

// adopt accepts the source's authority, unless that would move a master to another cluster. After a rotation, the source either shares
// a certificate with the disk or lists the disk's fingerprint as retired. A node without the key accepts any authority, with a warning.
func (a *authorityState) adopt(fetched *Authority) error {
	if a.want.Key != "" && fetched.Key == nil {
		return fmt.Errorf("CA %s: the source did not provide its key", a.want.Name)
	}
	if err := fetched.validate(); err != nil {
		return fmt.Errorf("CA %s: %w", a.want.Name, err)
	}
	if a.disk != nil && !related(a.disk, fetched) && !slices.Contains(fetched.Retired, a.disk.Fingerprint()) {
		err := fmt.Errorf("CA %s: the one in the store (%.16s) differs from %s (%.16s)",
			a.want.Name, fetched.Fingerprint(), a.want.Path, a.disk.Fingerprint())
		if a.want.Key != "" {
			return reasons.Fail(reasons.PKIBlocked, "correct `store`, or put the cluster's CA back; if it was replaced by "+
				"hand, move "+a.want.Path+" away", err)
		}
		a.warning = err.Error() + ": using the one from the store"
	}
	a.desired = fetched
	return nil
}

// related reports whether two views of an authority share a certificate or a public key.
func related(a, b *Authority) bool {
	for _, cert := range a.Certificates {
		if slices.ContainsFunc(b.Certificates, cert.Equal) {
			return true
		}
	}
	for _, key := range a.Keys {
		own, ok := key.(interface{ Equal(crypto.PublicKey) bool })
		if ok && slices.ContainsFunc(b.Keys, own.Equal) {
			return true
		}
	}
	return false
}

// changeReason returns why a file must be written, or "" if it is up to date.
func (a *authorityState) changeReason(disk, desired []byte) string {
	switch {
	case disk == nil:
		return "none yet"
	case len(bytes.TrimSpace(disk)) == 0:
		return "its file is empty"
	case bytes.Equal(disk, desired):
		return ""
	case a.parseErr != nil:
		return "its file is damaged"
	}
	return "it differs from the cluster's"
}
