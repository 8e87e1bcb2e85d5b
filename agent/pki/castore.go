package pki

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"rekindle/agent/aws"
	"rekindle/agent/status/progress"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/internal/sleep"
)

// CAStore keeps the authorities in the cluster's store. It is safe for concurrent use on any number of nodes: every write is
// conditional, and the stored record wins.
type CAStore struct {
	Cluster  string // if empty, records of any cluster are accepted and none can be created
	Instance string // identifies the writer: an instance ID, or the command that an operator ran
	Records  store.Records
	// Algorithm and AuthorityLife apply to new authorities.
	Algorithm     string
	AuthorityLife time.Duration
	// Seal opens sealed records, and seals new ones if it has a key. Nil disables both.
	Seal *Sealer
	// Evidence returns another place that shows the authority exists, such as this node's disk, or "". Evidence means that the record
	// was lost from the store, and prevents creating a new authority. It may be nil.
	Evidence func(ctx context.Context, name string) (place string, err error)
	// DedicatedEtcd means that etcd runs on its own nodes. They start before any master, so an etcd cluster that has served is evidence
	// of the etcd CA only.
	DedicatedEtcd bool
	// Force creates authorities regardless of evidence.
	Force  bool
	Logger *slog.Logger

	warned sync.Map           // warnings already logged, by authority
	probed atomic.Bool        // the store honours conditional writes
	shared singleflight.Group // deduplicates concurrent store requests across authorities
}

// maxWriteAttempts limits the attempts at a write that conflicts with another master's.
const maxWriteAttempts = 8

// maxBackoff is the longest delay between attempts.
const maxBackoff = 400 * time.Millisecond

// Private implements Source. It creates the authority if it never existed. It fails if the record is unreadable, or missing despite
// evidence that it existed. It also rewrites the public bundle if that is out of date.
func (s *CAStore) Private(ctx context.Context, name string) (*Authority, error) {
	record, err := s.record(ctx, name)
	created := errors.Is(err, ErrAbsent)
	if created {
		record, err = s.create(ctx, name)
	}
	if err != nil {
		return nil, err
	}
	a, err := record.Authority()
	if err != nil {
		return nil, err
	}
	if err := checkValidity(a); err != nil {
		return nil, err
	}
	if created { // most likely there is no public part yet
		if _, err := s.Records.Put(ctx, BundleKey(name), a.CertificatePEM(), ""); !errors.Is(err, store.ErrConflict) {
			return a, storeError(err)
		}
	}
	return a, s.Publish(ctx, a)
}

// Public implements Source.
func (s *CAStore) Public(ctx context.Context, name string) (*Authority, error) {
	if err := validateName(name); err != nil {
		return nil, err
	}
	data, _, err := s.Records.Get(ctx, BundleKey(name))
	if errors.Is(err, store.ErrAbsent) {
		return nil, fmt.Errorf("%s: %w", BundleKey(name), ErrAbsent)
	}
	if err != nil {
		return nil, storeError(err)
	}
	a, err := Parse(name, data, nil)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", BundleKey(name), reasons.Fail(reasons.PKIBlocked,
			"delete the object: a master recreates it on its next check", err))
	}
	return a, checkValidity(a)
}

// Signer returns an authority with its key, and its cluster's name, for an operator with read access. Unlike Private, it never writes
// to the store.
func (s *CAStore) Signer(ctx context.Context, name string) (a *Authority, cluster string, err error) {
	record, err := s.record(ctx, name)
	if errors.Is(err, ErrAbsent) {
		return nil, "", reasons.Fail(reasons.PKIBlocked, "launch a master first, or correct the store's address; if pki.authorities refers to a "+
			"CA elsewhere, give --config with the cluster.yaml that has the reference", err)
	}
	if err != nil {
		return nil, "", err
	}
	if a, err = record.Authority(); err != nil {
		return nil, "", err
	}
	return a, record.Cluster, checkValidity(a)
}

// Record returns an authority's stored record without unsealing its keys, or ErrAbsent.
func (s *CAStore) Record(ctx context.Context, name string) (*Record, error) {
	record, _, err := s.get(ctx, name)
	return record, err
}

// record is like Record but unseals the keys.
func (s *CAStore) record(ctx context.Context, name string) (*Record, error) {
	record, _, err := s.get(ctx, name)
	if err != nil {
		return nil, err
	}
	return s.Seal.open(ctx, record)
}

func (s *CAStore) get(ctx context.Context, name string) (*Record, store.Version, error) {
	if err := validateName(name); err != nil {
		return nil, "", err
	}
	data, version, err := s.Records.Get(ctx, storekey.Authority(name))
	if errors.Is(err, store.ErrAbsent) {
		return nil, "", fmt.Errorf("%s: %w", storekey.Authority(name), ErrAbsent)
	}
	if err != nil {
		return nil, "", storeError(err)
	}
	record, err := parseRecord(data, s.Cluster, name)
	if err == nil && record.Sealed == nil && s.Seal.seals() {
		s.warnOnce(name, "the CA's key is unsealed in the store: run `rekindle pki seal STORE`")
	}
	return record, version, err
}

// put writes a record if the stored one still has the given version. It seals the record with the configured key, or else with the key that
// sealed it before, if any.
func (s *CAStore) put(ctx context.Context, record *Record, version store.Version, before *Sealed) error {
	name := record.Name
	var err error
	switch {
	case s.Seal.seals():
		record, err = s.Seal.seal(ctx, record, s.Seal.KeyID)
	case before != nil:
		record, err = s.Seal.seal(ctx, record, before.KMSKey)
	}
	if err != nil {
		return fmt.Errorf("CA %s: %w", name, err)
	}
	data, err := record.encode()
	if err != nil {
		return err
	}
	_, err = s.Records.Put(ctx, storekey.Authority(name), data, version)
	if errors.Is(err, store.ErrConflict) {
		return err
	}
	return storeError(err)
}

// Publish updates pki/public/ to match the record. It reads the public object before the record: a writer that changes the record
// later also changes the object, which makes this write conflict.
func (s *CAStore) Publish(ctx context.Context, a *Authority) error {
	key := BundleKey(a.Name)
	for try := range maxWriteAttempts {
		if err := s.backoff(ctx, try, a.Name); err != nil {
			return err
		}
		current, version, err := s.Records.Get(ctx, key)
		if err != nil && !errors.Is(err, store.ErrAbsent) {
			return storeError(err)
		}
		if bytes.Equal(current, a.CertificatePEM()) {
			return nil
		}
		record, _, err := s.get(ctx, a.Name)
		if err != nil {
			return err
		}
		if a, err = record.Authority(); err != nil {
			return err
		}
		_, err = s.Records.Put(ctx, key, a.CertificatePEM(), version)
		if !errors.Is(err, store.ErrConflict) {
			return storeError(err)
		}
	}
	return s.conflictError(key)
}

// backoff waits before every attempt except the first.
func (s *CAStore) backoff(ctx context.Context, try int, name string) error {
	if try == 0 {
		return nil
	}
	defer progress.Waiting(ctx, "pki: "+name, "a retry after a conflicting write")()
	select {
	case <-time.After(rand.N(sleep.Backoff(try, 50*time.Millisecond, maxBackoff))):
		return nil
	case <-ctx.Done():
		return fmt.Errorf("CA %s: %w", name, context.Cause(ctx))
	}
}

func (s *CAStore) conflictError(key string) error {
	return reasons.Fail(reasons.PKIBlocked, "run it again; if this persists, check what else writes to the store",
		fmt.Errorf("%s: changed by another writer %d times in a row", key, maxWriteAttempts))
}

func (s *CAStore) warnOnce(name, text string) {
	if _, logged := s.warned.LoadOrStore(name+text, true); !logged && s.Logger != nil {
		s.Logger.Warn(text, "authority", name)
	}
}

// checkValidity rejects an authority that is expired or not yet valid, since its certificates would not be accepted.
func checkValidity(a *Authority) error {
	return reasons.Fail(reasons.PKIBlocked, "check the node's clock; a CA that has expired is replaced with "+
		"`rekindle pki rotate STORE begin "+a.Name+"`, then promote --force, see docs/guides/replace-ca.md", a.Check(time.Now()))
}

// storeError adds a reason to an error from the store. Such an error never means that the authority is absent.
func storeError(err error) error {
	if err == nil {
		return nil
	}
	err = aws.Explain(err)
	if reason, _ := reasons.Of(err); reason != reasons.Unknown {
		return err
	}
	return reasons.Fail(reasons.StoreUnreachable, "", err)
}
