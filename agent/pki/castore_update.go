package pki

import (
	"context"
	"errors"
	"fmt"
	"time"

	"rekindle/agent/reasons"
	"rekindle/agent/store"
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
func (v *CAStore) Rotate(ctx context.Context, name, step string, guard Guard) (*Record, error) {
	return v.change(ctx, name, func(record *Record) (*Record, error) {
		now := time.Now()
		switch step {
		case StepBegin:
			fresh, err := New(name, v.Algorithm, v.AuthorityLife, now)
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
		return nil, fmt.Errorf("rotation: no step %q", step)
	})
}

// Reseal seals an authority's record with the sealer's key. It skips a record that is already sealed, unless again is set.
func (v *CAStore) Reseal(ctx context.Context, name string, again bool) (changed bool, err error) {
	if !v.Seal.seals() {
		return false, reasons.Fail(reasons.PKIBlocked, "give --kms-key, or set pki.kmsKey in cluster.yaml",
			errors.New("seal: no KMS key is configured"))
	}
	now, err := v.Record(ctx, name)
	if err != nil {
		return false, err
	}
	if now.Sealed != nil && !again {
		return false, nil
	}
	_, err = v.change(ctx, name, func(record *Record) (*Record, error) { return record.clone(), nil })
	return err == nil, err
}

// change replaces a record by compare-and-swap.
func (v *CAStore) change(ctx context.Context, name string, to func(*Record) (*Record, error)) (*Record, error) {
	mark := nonce()
	for try := range maxWriteAttempts {
		if err := v.pause(ctx, try, name); err != nil {
			return nil, err
		}
		record, version, err := v.get(ctx, name)
		if err != nil {
			return nil, err
		}
		if record.Holder.Nonce == mark { // the response to an earlier try was lost
			return v.published(ctx, record)
		}
		plain, err := v.Seal.open(ctx, record)
		if err != nil {
			return nil, err
		}
		next, err := to(plain)
		if err != nil {
			return nil, err
		}
		next.Holder = Writer{Instance: v.Instance, Nonce: mark}
		if err := next.validate(); err != nil {
			return nil, err
		}
		err = v.put(ctx, next, version, record.Sealed)
		if err == nil {
			return v.published(ctx, next)
		}
		if !errors.Is(err, store.ErrConflict) {
			return nil, err
		}
	}
	return nil, v.contended(PrivateKey(name))
}

func (v *CAStore) published(ctx context.Context, record *Record) (*Record, error) {
	a, err := record.Authority()
	if err != nil {
		return nil, err
	}
	return record, v.Publish(ctx, a)
}
