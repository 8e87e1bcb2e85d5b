package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"rekindle/agent/store"
	lab "rekindle/test/fake/s3"
)

// encrypted writes a record under the KMS key "first", and returns a client that knows of no key.
func (p *place) encrypted(key string) (*store.S3, store.Version) {
	p.t.Helper()
	prefix, _, _ := strings.Cut(key, "/")
	version, err := store.NewS3(p.s3(), bucket, "", store.EncryptUnder(prefix, "first")).Put(p.t.Context(), key, []byte("old"), "")
	if err != nil {
		p.t.Fatal(err)
	}
	return store.NewS3(p.s3(), bucket, ""), version
}

func TestRewriteKeepsTheKMSKey(t *testing.T) {
	p, ctx := newPlace(t, versioned), t.Context()
	for key, rewrite := range map[string]func(s *store.S3, key string, was store.Version) error{
		"pki/private/read-before": func(s *store.S3, key string, _ store.Version) error {
			return store.Change(ctx, s, key, func([]byte) ([]byte, error) { return []byte("new"), nil })
		},
		"locks/never-read": func(s *store.S3, key string, was store.Version) error {
			was, first := s.Put(ctx, key, []byte("new"), was)
			_, second := s.Put(ctx, key, []byte("newer"), was)
			return errors.Join(first, second)
		},
		"objects/damaged": func(s *store.S3, key string, _ store.Version) error {
			_, err := s.Ensure(ctx, key, store.Content{ReaderAt: strings.NewReader("whole"), Size: 5, Digest: fmt.Sprintf("%x", sha256.Sum256([]byte("whole")))})
			return err
		},
	} {
		s, was := p.encrypted(key)
		if err := rewrite(s, key, was); err != nil {
			t.Fatal(err)
		}
		got, err := s.Protections(ctx, key)
		if err != nil || len(got) < 2 || slices.ContainsFunc(got, func(v store.Protection) bool { return v.KMSKey != "first" }) {
			t.Errorf("%s: got %v, %v; want the key in each version", key, got, err)
		}
	}
}

func TestConfiguredKeyReplacesTheOldOne(t *testing.T) {
	p := newPlace(t, plain)
	_, was := p.encrypted("pki/private/a")
	s := store.NewS3(p.s3(), bucket, "", store.EncryptUnder("pki", "second"))
	if _, err := s.Put(t.Context(), "pki/private/a", []byte("new"), was); err != nil {
		t.Fatal(err)
	}
	if got, err := s.Protections(t.Context(), "pki/private/a"); err != nil || got[0].KMSKey != "second" {
		t.Errorf("got %v, %v; want the second key", got, err)
	}
}

func TestDeniedKeyStopsOnlyPrivateKeys(t *testing.T) {
	p := newPlace(t, plain)
	for key, want := range map[string]error{"pki/private/a": store.ErrDenied, "etcd/main/lineage.json": nil} {
		s, was := p.encrypted(key)
		p.Faults().Add(lab.Fault{Method: http.MethodPut, Count: 1, Do: lab.Deny})
		if _, err := s.Put(t.Context(), key, []byte("new"), was); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", key, err, want)
		}
	}
}
