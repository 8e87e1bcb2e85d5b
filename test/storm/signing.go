package storm

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"aead.dev/minisign"

	"rekindle/test/fake/cloud"
)

// signingKey signs publications.
type signingKey struct {
	public minisign.PublicKey
	file   string // has the secret key
}

func newSigningKey(dir string) (signingKey, error) {
	public, private, err := minisign.GenerateKey(rand.Reader)
	if err != nil {
		return signingKey{}, err
	}
	text, err := private.MarshalText()
	if err != nil {
		return signingKey{}, err
	}

	key := signingKey{public: public, file: filepath.Join(dir, fmt.Sprintf("%016X.key", public.ID()))}
	return key, os.WriteFile(key.file, text, 0o600)
}

// signing returns the flags of the commands that publish. The caller holds s.publishing.
func (s *storm) signing() (flags []string) {
	for _, key := range s.keys {
		flags = append(flags, "--sign", key.file)
	}
	return flags
}

// rotateSigningKey follows docs/guides/signing-key.md. Other events replace the nodes, so a key goes at a later rotation, once no node has it.
func rotateSigningKey(ctx context.Context, s *storm, h *Happening) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()

	newest := s.keys[len(s.keys)-1]
	s.keys = slices.DeleteFunc(s.keys, func(key signingKey) bool { return key.file != newest.file && !s.isTrusted(key) })
	h.note(fmt.Sprint("earlier keys in use: ", len(s.keys)))
	return s.publishWithNewKey(ctx)
}

// publishWithNewKey adds a key's signature, and then puts the key into the launch templates. The caller holds s.publishing.
func (s *storm) publishWithNewKey(ctx context.Context) error {
	key, err := newSigningKey(s.scratch)
	if err != nil {
		return err
	}
	s.keys = append(s.keys, key)
	if err := s.publish(ctx, s.settings); err != nil {
		return err
	}

	s.changeLaunch(func(l *launchSettings) { l.key = key })
	return nil
}

// isTrusted reports whether an instance that may run again has a key in its user-data.
func (s *storm) isTrusted(key signingKey) bool {
	return slices.ContainsFunc(s.Cloud.Instances(), func(i *cloud.Instance) bool {
		return i.State() != "terminated" && bytes.Contains(i.UserData, []byte(key.public.String()))
	})
}
