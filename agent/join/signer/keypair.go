package signer

import (
	"bytes"
	"sync"
)

// keyPair caches the parsed form of a certificate file and its key file. The files are read on every call, to pick up rotations
// immediately. They are parsed only when they change, because a mass join needs them hundreds of times a second.
type keyPair[T any] struct {
	read             func(path string) ([]byte, error)
	certificate, key string // paths
	parse            func(certificate, key []byte) (T, error)

	mu     sync.Mutex
	raw    [2][]byte
	parsed *T
}

// get returns the parsed key pair, which is shared and must not be modified. It is safe for concurrent use.
func (p *keyPair[T]) get() (T, error) {
	var none T
	certificate, err := p.read(p.certificate)
	if err != nil {
		return none, err
	}
	key, err := p.read(p.key)
	if err != nil {
		return none, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.parsed != nil && bytes.Equal(p.raw[0], certificate) && bytes.Equal(p.raw[1], key) {
		return *p.parsed, nil
	}
	parsed, err := p.parse(certificate, key)
	if err != nil {
		return none, err
	}
	p.raw, p.parsed = [2][]byte{certificate, key}, &parsed
	return parsed, nil
}
