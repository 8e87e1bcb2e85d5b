package store_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"rekindle/agent/store"
	"rekindle/agent/store/storetest"
)

func TestContents(t *testing.T) {
	storetest.RunContents(t, func(t *testing.T) storetest.Contents { return store.NewPublicDir(t.TempDir() + "/not/yet/there") })
}

func TestObjects(t *testing.T) {
	storetest.RunObjects(t, func(t *testing.T, files map[string][]byte) storetest.Objects {
		d := store.NewDir(t.TempDir())
		for key, data := range files {
			if _, err := d.Put(t.Context(), key, data, ""); err != nil {
				t.Fatal(err)
			}
		}
		return d
	})
}

func TestContentThatChanges(t *testing.T) {
	storetest.RunChangedContent(t, store.NewPublicDir(t.TempDir()))
}

// Regardless of the umask, published files are readable by a web server and cluster state only by its owner.
func TestDirModes(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o077))
	root := t.TempDir()
	for want, d := range map[os.FileMode]*store.Dir{0o600: store.NewDir(root), 0o644: store.NewPublicDir(root)} {
		prefix := want.String() + "/"
		_, putting := d.Put(t.Context(), prefix+"record", []byte("1"), "")
		_, ensuring := d.Ensure(t.Context(), prefix+"content", storetest.Content(1, 10))
		_, uploading := d.Upload(t.Context(), prefix+"blob", strings.NewReader("1"))
		for _, name := range []string{"record", "content", "blob"} {
			if info, err := os.Stat(filepath.Join(root, prefix+name)); err != nil || info.Mode() != want {
				t.Errorf("%s%s: %v, %v, %v, %v", prefix, name, err, putting, ensuring, uploading)
			}
		}
	}
}

func TestDirKeepsInside(t *testing.T) {
	secret, root := t.TempDir(), t.TempDir()
	if err := os.WriteFile(secret+"/secret", []byte("s"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(secret+"/secret", root+"/link"); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"link", "../" + filepath.Base(secret) + "/secret"} {
		if _, err := store.NewPublicDir(root).Read(t.Context(), key, store.Range{}); err == nil {
			t.Errorf("%s leads out of the store, and was followed", key)
		}
	}
}
