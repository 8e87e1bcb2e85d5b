package gossip

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

const (
	maxKeys        = 4        // per ring: normally one or two, or three in a rushed rotation
	maxKeyringSize = 16 << 10 // bytes of the document
)

// Secret is an AES-256-GCM key. It prints as "(secret)" with every format verb.
type Secret [32]byte

// Format implements fmt.Formatter.
func (Secret) Format(s fmt.State, _ rune) { _, _ = io.WriteString(s, "(secret)") }

// Key is one key of a ring.
type Key struct {
	ID string // identifies the key without revealing it
	// Made is the creation time. It is shown to operators, and Next uses it to order keys.
	Made   time.Time
	Secret Secret
}

// Keyring holds the keys that a cluster's nodes use to encrypt (Primary) and decrypt (Primary and Others).
//
// A rotation has three steps: WithNew makes all nodes accept the new key, WithPrimary makes them encrypt with it, and Without retires the
// old key. No node is cut off as long as every node reloads the ring between steps.
type Keyring struct {
	Primary Key
	Others  []Key
}

// NewKeyring returns a ring with one new random key.
func NewKeyring(now time.Time) Keyring { return Keyring{Primary: newKey(now)} }

func newKey(now time.Time) Key {
	k := Key{Made: now.UTC().Truncate(time.Second)}
	var id [4]byte
	_, _ = rand.Read(id[:]) // never fails: crypto/rand ends the program instead
	_, _ = rand.Read(k.Secret[:])
	k.ID = hex.EncodeToString(id[:])
	return k
}

// WithNew returns the ring with an additional random key, which is not yet used for encryption.
func (r Keyring) WithNew(now time.Time) (Keyring, error) {
	r.Others = append(slices.Clone(r.Others), newKey(now))
	return r, r.check()
}

// WithPrimary returns the ring with the given key as its primary.
func (r Keyring) WithPrimary(id string) (Keyring, error) {
	all := r.all()
	i := slices.IndexFunc(all, func(k Key) bool { return k.ID == id })
	if i < 0 {
		return r, fmt.Errorf("keyring: no key %q", id)
	}
	primary := all[i]
	return Keyring{Primary: primary, Others: slices.Delete(all, i, i+1)}, nil
}

// Without returns the ring without the given key.
func (r Keyring) Without(id string) (Keyring, error) {
	if r.Primary.ID == id {
		return r, fmt.Errorf("keyring: key %q is the primary one: make another one primary first", id)
	}
	i := slices.IndexFunc(r.Others, func(k Key) bool { return k.ID == id })
	if i < 0 {
		return r, fmt.Errorf("keyring: no key %q", id)
	}
	r.Others = slices.Delete(slices.Clone(r.Others), i, i+1)
	return r, nil
}

// all returns the keys, primary first.
func (r Keyring) all() []Key { return append([]Key{r.Primary}, r.Others...) }

// keyringFile is the serialised ring. Unknown fields are errors, because a partly understood ring could lock nodes out.
type keyringFile struct {
	Primary string    `json:"primary"`
	Keys    []keyFile `json:"keys"`
}

type keyFile struct {
	ID   string    `json:"id"`
	Made time.Time `json:"made"`
	Key  string    `json:"key"` // base64 of 32 bytes
}

// ParseKeyring parses a serialised ring:
//
//	{"primary": "5f0c9a1e", "keys": [{"id": "5f0c9a1e", "made": "2026-01-02T03:04:05Z", "key": "<base64 of 32 bytes>"}]}
//
// Errors name keys by their ID and never hold a secret.
func ParseKeyring(data []byte) (Keyring, error) {
	var r Keyring
	if len(data) > maxKeyringSize {
		return r, fmt.Errorf("keyring: %d bytes: at most %d", len(data), maxKeyringSize)
	}
	var file keyringFile
	in := json.NewDecoder(bytes.NewReader(data))
	in.DisallowUnknownFields()
	if err := in.Decode(&file); err != nil {
		return r, fmt.Errorf("keyring: %w", err)
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return r, errors.New("keyring: unexpected data after the document")
	}
	found := false
	for _, k := range file.Keys {
		key := Key{ID: k.ID, Made: k.Made}
		secret, err := base64.StdEncoding.Strict().DecodeString(k.Key)
		if err != nil || len(secret) != len(key.Secret) {
			return Keyring{}, fmt.Errorf("keyring: key %q: must be base64 of %d bytes", k.ID, len(key.Secret))
		}
		copy(key.Secret[:], secret)
		if k.ID == file.Primary && !found {
			r.Primary, found = key, true
		} else {
			r.Others = append(r.Others, key)
		}
	}
	if !found {
		return Keyring{}, fmt.Errorf("keyring: primary is %q, and no key has that id", file.Primary)
	}
	if err := r.check(); err != nil {
		return Keyring{}, err
	}
	return r, nil
}

// Encode serialises the ring, including its secrets. The result is only for the store's private part or an SSM SecureString.
func (r Keyring) Encode() ([]byte, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	file := keyringFile{Primary: r.Primary.ID}
	for _, k := range r.all() {
		file.Keys = append(file.Keys, keyFile{k.ID, k.Made, base64.StdEncoding.EncodeToString(k.Secret[:])})
	}
	data, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("keyring: %w", err)
	}
	return append(data, '\n'), nil
}

// check rejects an unsafe ring: one with a missing key, an all-zero key or duplicate keys.
func (r Keyring) check() error {
	all := r.all()
	if len(all) > maxKeys {
		return fmt.Errorf("keyring: %d keys: at most %d; remove one that nobody uses", len(all), maxKeys)
	}
	for i, k := range all {
		switch {
		case k.Secret == Secret{}:
			return errors.New("keyring: a key is missing or all zeros; gossip never runs unencrypted")
		case k.ID == "" || len(k.ID) > maxToken || !isToken(k.ID):
			return fmt.Errorf("keyring: id %q: 1 to %d letters, digits and . _ + -", k.ID, maxToken)
		}
		for _, other := range all[:i] {
			if other.ID == k.ID || other.Secret == k.Secret {
				return fmt.Errorf("keyring: keys %q and %q are the same", other.ID, k.ID)
			}
		}
	}
	return nil
}

// ReadKeyring returns the ring in the store, or store.ErrAbsent if there is none.
func ReadKeyring(ctx context.Context, records store.Records) (Keyring, store.Version, error) {
	data, version, err := records.Get(ctx, storekey.Keyring)
	if err != nil {
		return Keyring{}, "", err
	}
	ring, err := ParseKeyring(data)
	if err != nil {
		return Keyring{}, "", fmt.Errorf("%s: %w", storekey.Keyring, err)
	}
	return ring, version, nil
}

// EnsureKeyring returns the ring in the store, creating it if necessary. If several masters race, all get the same ring.
func EnsureKeyring(ctx context.Context, records store.Records) (Keyring, store.Version, error) {
	ring, version, err := ReadKeyring(ctx, records)
	if !errors.Is(err, store.ErrAbsent) {
		return ring, version, err
	}
	if err := WriteKeyring(ctx, records, NewKeyring(time.Now()), ""); err != nil && !errors.Is(err, store.ErrConflict) {
		return Keyring{}, "", err
	}
	return ReadKeyring(ctx, records)
}

// WriteKeyring replaces the ring if its version is still was. Otherwise it returns store.ErrConflict.
func WriteKeyring(ctx context.Context, records store.Records, ring Keyring, was store.Version) error {
	data, err := ring.Encode()
	if err != nil {
		return err
	}
	_, err = records.Put(ctx, storekey.Keyring, data, was)
	return err
}

// ErrRotating means that a rotation is in progress.
var ErrRotating = errors.New("a rotation is under way")

// Rotate starts a rotation by adding a new key. It returns ErrRotating if the ring already has several keys. The new key is always dated
// after the primary, regardless of the caller's clock, because Next relies on that order.
func (r Keyring) Rotate(now time.Time) (Keyring, error) {
	if len(r.Others) > 0 {
		return r, ErrRotating
	}
	if after := r.Primary.Made.Add(time.Second); now.Before(after) {
		now = after
	}
	return r.WithNew(now)
}

// Next returns the ring after the next rotation step, and a description of the step. ok is false if there is nothing to do. Every node
// must reload the ring between steps.
func (r Keyring) Next() (next Keyring, step string, ok bool) {
	if len(r.Others) == 0 {
		return r, "", false
	}
	byAge := slices.SortedFunc(slices.Values(r.Others), func(a, b Key) int { return a.Made.Compare(b.Made) })
	newest, oldest := byAge[len(byAge)-1], byAge[0]
	var err error
	if newest.Made.After(r.Primary.Made) {
		next, err = r.WithPrimary(newest.ID)
		step = "encrypting with key " + newest.ID
	} else {
		next, err = r.Without(oldest.ID)
		step = "key " + oldest.ID + " is no longer accepted"
	}
	return next, step, err == nil
}
