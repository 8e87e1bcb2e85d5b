package pki

import (
	"context"
	"errors"
	"fmt"

	"rekindle/agent/config"
)

// ExternalSource provides the authorities that the operator manages externally, and delegates the rest to Next.
type ExternalSource struct {
	Refs map[string]config.AuthorityRefs
	Read func(ctx context.Context, ref string) ([]byte, error)
	Next Source
}

// Private implements Source. External authorities are never created or written to the store.
func (e *ExternalSource) Private(ctx context.Context, name string) (*Authority, error) {
	refs, ok := e.Refs[name]
	if !ok {
		return e.Next.Private(ctx, name)
	}
	return e.read(ctx, name, refs, true)
}

// Public implements Source.
func (e *ExternalSource) Public(ctx context.Context, name string) (*Authority, error) {
	refs, ok := e.Refs[name]
	if !ok {
		return e.Next.Public(ctx, name)
	}
	return e.read(ctx, name, refs, false)
}

func (e *ExternalSource) read(ctx context.Context, name string, refs config.AuthorityRefs, private bool) (*Authority, error) {
	if err := validateName(name); err != nil {
		return nil, fmt.Errorf("pki.authorities.%s: %w", name, err)
	}
	trusted, key, err := e.fetch(ctx, refs, private)
	if err != nil {
		return nil, fmt.Errorf("pki.authorities.%s: %w", name, err)
	}
	a, err := Parse(name, trusted, key)
	if err == nil {
		err = checkValidity(a)
	}
	if err != nil {
		return nil, fmt.Errorf("pki.authorities.%s: %w", name, blocked("correct what the reference points to", err))
	}
	return a, nil
}

// fetch reads the referenced bundle and, if private is set, the key. A result without a reference is nil.
func (e *ExternalSource) fetch(ctx context.Context, refs config.AuthorityRefs, private bool) (trusted, key []byte, err error) {
	if refs.Certificate != "" {
		if trusted, err = e.Read(ctx, string(refs.Certificate)); err != nil {
			return nil, nil, err
		}
	}
	if !private {
		if refs.Certificate == "" {
			return nil, nil, blocked("set `certificate` as well", errors.New("it has no certificate reference, and only masters may read the key"))
		}
		return trusted, nil, nil
	}
	if refs.Key == "" {
		return nil, nil, blocked("set `key` as well", errors.New("it has no key reference, and masters need the key to sign"))
	}
	key, err = e.Read(ctx, string(refs.Key))
	return trusted, key, err
}
