package pki

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// The steps that Rotate takes.
const (
	StepBegin   = "begin"
	StepPromote = "promote"
	StepFinish  = "finish"
	StepAbort   = "abort"
)

// Steps lists the rotation steps in order.
var Steps = []string{StepBegin, StepPromote, StepFinish, StepAbort}

// Rotate performs one step of an authority's rotation and returns the updated record.
func (s *CAStore) Rotate(ctx context.Context, name, step string, guard Guard) (*Record, error) {
	return s.update(ctx, name, func(record *Record) (*Record, error) {
		now := time.Now()
		switch step {
		case StepBegin:
			fresh, err := New(name, s.Algorithm, s.AuthorityLife, now)
			if err != nil {
				return nil, err
			}
			return record.begin(fresh, now)
		case StepPromote:
			return record.promote(guard, now)
		case StepFinish:
			return record.finish(guard, now)
		case StepAbort:
			return record.abort()
		}
		return nil, fmt.Errorf("rotation: unknown step %q", step)
	})
}

// Reseal seals an authority's record with the sealer's key. It skips a record that is already sealed, unless force is set.
func (s *CAStore) Reseal(ctx context.Context, name string, force bool) (changed bool, err error) {
	if !s.Seal.seals() {
		return false, reasons.Fail(reasons.PKIBlocked, "give --kms-key, or set pki.kmsKey in cluster.yaml",
			errors.New("seal: no KMS key is configured"))
	}
	current, err := s.Record(ctx, name)
	if err != nil {
		return false, err
	}
	if current.Sealed != nil && !force {
		return false, nil
	}
	_, err = s.update(ctx, name, func(record *Record) (*Record, error) { return record.clone(), nil })
	return err == nil, err
}

// update replaces a record by compare-and-swap.
func (s *CAStore) update(ctx context.Context, name string, to func(*Record) (*Record, error)) (*Record, error) {
	writeID := nonce()
	for try := range maxWriteAttempts {
		if err := s.backoff(ctx, try, name); err != nil {
			return nil, err
		}
		record, version, err := s.get(ctx, name)
		if err != nil {
			return nil, err
		}
		if record.Writer.Nonce == writeID { // the response to an earlier try was lost
			return s.publishRecord(ctx, record)
		}
		plain, err := s.Seal.open(ctx, record)
		if err != nil {
			return nil, err
		}
		next, err := to(plain)
		if err != nil {
			return nil, err
		}
		next.Writer = Writer{Instance: s.Instance, Nonce: writeID}
		if err := next.validate(); err != nil {
			return nil, err
		}
		err = s.put(ctx, next, version, record.Sealed)
		if err == nil {
			return s.publishRecord(ctx, next)
		}
		if !errors.Is(err, store.ErrConflict) {
			return nil, err
		}
	}
	return nil, s.conflictError(storekey.Authority(name))
}

func (s *CAStore) publishRecord(ctx context.Context, record *Record) (*Record, error) {
	a, err := record.Authority()
	if err != nil {
		return nil, err
	}
	return record, s.Publish(ctx, a)
}
