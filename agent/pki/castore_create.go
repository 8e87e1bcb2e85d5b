package pki

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/aws"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// create generates an authority that is missing from the store, unless there is evidence that it existed.
func (s *CAStore) create(ctx context.Context, name string) (*Record, error) {
	return s.createRecord(ctx, name, func() (*Authority, error) {
		if err := s.checkNeverExisted(ctx, name); err != nil {
			return nil, err
		}
		return New(name, s.Algorithm, s.AuthorityLife, time.Now())
	})
}

// createRecord writes an authority's first record and returns the record that ends up in the store. That may be this node's after a
// lost response, or another node's after a conflict. Write retries reuse the result of newAuthority.
func (s *CAStore) createRecord(ctx context.Context, name string, newAuthority func() (*Authority, error)) (*Record, error) {
	var initial *Record
	for try := range maxWriteAttempts {
		if err := s.backoff(ctx, try, name); err != nil {
			return nil, err
		}
		if try > 0 {
			if record, err := s.record(ctx, name); !errors.Is(err, ErrAbsent) {
				s.logCreated(initial, record)
				return record, err
			}
		}
		if initial == nil {
			var err error
			if initial, err = s.initialRecord(ctx, newAuthority); errors.Is(err, errCreatedMeanwhile) {
				continue
			} else if err != nil {
				return nil, err
			}
		}
		err := s.put(ctx, initial, "", nil)
		if err == nil {
			s.logCreated(initial, initial)
			return initial, nil
		}
		if !errors.Is(err, store.ErrConflict) {
			return nil, err
		}
	}
	return nil, s.conflictError(storekey.Authority(name))
}

func (s *CAStore) logCreated(initial, record *Record) {
	if initial == nil || record == nil || s.Logger == nil {
		return
	}
	if initial.Writer.Nonce == record.Writer.Nonce {
		s.Logger.Info("CA created", "authority", record.Name)
	} else {
		s.Logger.Info("CA created by another writer", "authority", record.Name, "instance", record.Writer.Instance)
	}
}

// initialRecord builds the first record, after verifying that the store honours conditional writes.
func (s *CAStore) initialRecord(ctx context.Context, newAuthority func() (*Authority, error)) (*Record, error) {
	if s.Cluster == "" {
		return nil, errors.New("cannot create a CA without the cluster's name")
	}
	a, err := newAuthority()
	if err != nil {
		return nil, err
	}
	if err := s.probe(ctx); err != nil {
		return nil, err
	}
	return newRecord(s.Cluster, s.Instance, a, time.Now())
}

// probe checks once that the store honours conditional writes. Some S3-compatible stores ignore the header, which would let two
// masters each create an authority. The probe object holds no data and is left in place, so no delete is needed.
func (s *CAStore) probe(ctx context.Context) error {
	if s.probed.Load() {
		return nil
	}
	_, err, _ := s.shared.Do(storekey.PKISelfTest, func() (any, error) { return nil, store.SelfTest(ctx, s.Records, storekey.PKISelfTest) })
	s.probed.Store(err == nil)
	if errors.Is(err, store.ErrUnconditional) {
		return reasons.Fail(reasons.PKIBlocked, "use a store that honours If-None-Match, such as S3",
			fmt.Errorf("%w, so two masters could each create a CA", err))
	}
	if err != nil {
		return fmt.Errorf("self-test of conditional writes: %w", storeError(err))
	}
	return nil
}

// errCreatedMeanwhile means that another master created the record during the search for evidence.
var errCreatedMeanwhile = errors.New("the CA appeared meanwhile")

// checkNeverExisted looks for signs that the cluster has, or had, such an authority: a second one would lock every node out.
func (s *CAStore) checkNeverExisted(ctx context.Context, name string) error {
	if s.Force {
		return nil
	}
	why, err := s.evidence(ctx, name)
	if err != nil || why == "" {
		return err
	}
	// The evidence may come from a master that created the authority after this node found it missing.
	if _, _, err := s.get(ctx, name); !errors.Is(err, ErrAbsent) {
		return errCreatedMeanwhile
	}
	return reasons.Fail(reasons.PKIBlocked, "restore it with `rekindle pki import DIR STORE`, from "+
		"/etc/kubernetes/pki of a master or an older version of the object; only if it is lost for good, and every node is "+
		"to be replaced: `rekindle pki init STORE --force`",
		fmt.Errorf("%s is not in the store, but %s exists: the cluster already has this CA", storekey.Authority(name), why))
}

// evidence checks all sources of evidence concurrently, because each adds a round trip to the first boot.
func (s *CAStore) evidence(ctx context.Context, name string) (string, error) {
	checks := []func(ctx context.Context, name string) (string, error){s.externalEvidence, s.publicEvidence, s.versionEvidence}
	if name == Etcd || !s.DedicatedEtcd {
		checks = append(checks, s.etcdEvidence)
	}
	found := make([]string, len(checks))
	group, ctx := errgroup.WithContext(ctx)
	for i, check := range checks {
		group.Go(func() (err error) {
			found[i], err = check(ctx, name)
			return err
		})
	}
	err := group.Wait()
	return cmp.Or(found...), err
}

func (s *CAStore) externalEvidence(ctx context.Context, name string) (string, error) {
	if s.Evidence == nil {
		return "", nil
	}
	place, err := s.Evidence(ctx, name)
	if err != nil {
		return "", fmt.Errorf("CA %s: %w", name, err)
	}
	return place, nil
}

func (s *CAStore) publicEvidence(ctx context.Context, name string) (string, error) {
	_, _, err := s.Records.Get(ctx, BundleKey(name))
	if errors.Is(err, store.ErrAbsent) {
		return "", nil
	}
	if err != nil {
		return "", storeError(err)
	}
	return BundleKey(name), nil
}

// versionEvidence looks for a deleted record in a versioned bucket. The check is skipped without permission to list versions.
func (s *CAStore) versionEvidence(ctx context.Context, name string) (string, error) {
	versions, ok := s.Records.(interface {
		Trace(ctx context.Context, prefix string) (bool, error)
	})
	if !ok {
		return "", nil
	}
	found, err := versions.Trace(ctx, storekey.Authority(name))
	if err != nil && !aws.Denied(err) {
		return "", storeError(err)
	}
	if !found {
		return "", nil
	}
	return "an older version of it", nil
}

// maxListedKeys limits the listing. A cluster that has served has backups, and one is enough evidence.
const maxListedKeys = 1000

// etcdEvidence checks whether an etcd cluster has ever served. A lineage that is still being created does not count, because the etcd
// step of a first boot runs concurrently.
func (s *CAStore) etcdEvidence(ctx context.Context, _ string) (string, error) {
	key, err, _ := s.shared.Do(storekey.Etcd, func() (any, error) { return s.findEtcdData(ctx) })
	return key.(string), err
}

func (s *CAStore) findEtcdData(ctx context.Context) (string, error) {
	keys, err := s.Records.List(ctx, storekey.Etcd, maxListedKeys)
	if err != nil {
		return "", storeError(err)
	}
	for _, key := range keys {
		switch {
		case strings.HasSuffix(key, "/lineage.json"):
			if ok, err := s.hasServed(ctx, key); ok || err != nil {
				return key, err
			}
		case strings.Contains(key, "/selftest-"): // left behind by a test of conditional writes
		default:
			return key, nil
		}
	}
	return "", nil
}

// hasServed reports whether the cluster of a lineage (see package etcd) has ever served. An unparsable lineage counts as served.
func (s *CAStore) hasServed(ctx context.Context, key string) (bool, error) {
	data, _, err := s.Records.Get(ctx, key)
	if errors.Is(err, store.ErrAbsent) {
		return false, nil
	}
	if err != nil {
		return false, storeError(err)
	}
	var lineage struct{ State string }
	if err := json.Unmarshal(data, &lineage); err != nil {
		return true, nil
	}
	return lineage.State != "creating", nil
}
