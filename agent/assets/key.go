package assets

import (
	"fmt"
	"io"
	"os"
	"strings"

	"aead.dev/minisign"
)

// SecretKey reads a minisign secret key. It asks for the password only if the key has one.
func SecretKey(path string, password func() (string, error)) (*minisign.PrivateKey, error) {
	data, err := ReadKeyFile(path)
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
		return nil, fmt.Errorf("the password of signing key %s: %w", path, err)
	}
	if *key, err = minisign.DecryptKey(secret, data); err != nil {
		return nil, fmt.Errorf("signing key %s: %w; is the password right?", path, err)
	}
	return key, nil
}

// maxKeyFile bounds the file of a key or a password, in bytes. A key has about 250.
const maxKeyFile = 64 << 10

// ReadKeyFile reads a file or a pipe that has a key or a password.
func ReadKeyFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	data, err := io.ReadAll(io.LimitReader(f, maxKeyFile+1))
	if len(data) > maxKeyFile {
		return nil, fmt.Errorf("%s is larger than %d KiB: is it the right file?", path, maxKeyFile>>10)
	}
	return data, err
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
