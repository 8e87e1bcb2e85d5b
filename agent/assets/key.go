package assets

import (
	"fmt"
	"os"
	"strings"

	"aead.dev/minisign"
)

// SecretKey reads a minisign secret key. It asks for the password only if the key has one.
func SecretKey(path string, password func() (string, error)) (*minisign.PrivateKey, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("signing key: %w", err)
	}

	key := new(minisign.PrivateKey)
	if !minisign.IsEncrypted(data) && key.UnmarshalText(data) != nil {
		data = bareKey(data)
	}
	if !minisign.IsEncrypted(data) {
		if err := key.UnmarshalText(data); err != nil {
			return nil, fmt.Errorf("signing key %s: %w; want the secret key that minisign -G writes", path, err)
		}
		return key, nil
	}
	secret, err := password()
	if err != nil {
		return nil, fmt.Errorf("signing key %s: password: %w", path, err)
	}
	if *key, err = minisign.DecryptKey(secret, data); err != nil {
		return nil, fmt.Errorf("signing key %s: %w; is the password right?", path, err)
	}
	return key, nil
}

// bareKey removes what pasting adds to a key: a byte order mark, comments and white space.
func bareKey(data []byte) (bare []byte) {
	for line := range strings.Lines(strings.TrimPrefix(string(data), "\ufeff")) {
		line = strings.TrimSpace(line)
		if !strings.HasPrefix(line, "#") && !strings.HasPrefix(line, "untrusted comment:") {
			bare = append(bare, line...)
		}
	}
	return bare
}
