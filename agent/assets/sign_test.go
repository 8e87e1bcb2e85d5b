package assets

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"aead.dev/minisign"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// publishWith publishes one version with several keys, and returns its ID and the warnings.
func publishWith(t *testing.T, target Target, text string, bootable []string, keys ...*minisign.PrivateKey) (id, warnings string) {
	t.Helper()
	result, err := Publish(t.Context(), PublishOptions{Dir: tree(t, version(text)), Target: target, Key: keys[0], MoreKeys: keys[1:],
		Bootable: bootable, Warn: func(text string) { warnings += text + "\n" }})
	if err != nil {
		t.Fatal(err)
	}
	return result.Manifest, warnings
}

func TestNodesWithEitherKeyOpenEveryPublication(t *testing.T) {
	oldPublic, old := newKey(t)
	nextPublic, next := newKey(t)
	target := store.NewPublicDir(t.TempDir())
	fallback, _ := publishWith(t, target, "fallback", nil, old)
	stable, _ := publishWith(t, target, "stable", nil, old)
	newest, warnings := publishWith(t, target, "newest", []string{fallback, stable, zeros}, old, next)
	if warnings != "" {
		t.Errorf("warnings: %s", warnings)
	}

	for text, id := range map[string]string{"fallback": fallback, "stable": stable, "newest": newest} {
		for _, public := range []string{oldPublic, nextPublic} {
			serves(t, opened(t, Options{Sources: []Source{target}, PublicKey: public, Publication: id}), text, "")
		}
	}
	if _, err := Republish(t.Context(), PublishOptions{Target: target, Key: next}, fallback); err != nil {
		t.Errorf("an undo without the old key: %v", err)
	}
}

func TestAnotherKeyDestroysNoSignature(t *testing.T) {
	oldPublic, old := newKey(t)
	nextPublic, next := newKey(t)
	target := newTarget(t)
	id, _ := publishWith(t, target, "one", nil, old)

	for _, keys := range [][2]*minisign.PrivateKey{{next, old}, {old, next}} {
		_, warnings := publishWith(t, target, "one", nil, keys[0])
		if want := fmt.Sprintf("%016X, which you did not give", keys[1].ID()); !strings.Contains(warnings, want) {
			t.Errorf("warnings = %q, want %q", warnings, want)
		}
		for _, public := range []string{oldPublic, nextPublic} {
			serves(t, opened(t, Options{Sources: []Source{target}, PublicKey: public, Publication: id}), "one", "")
		}
	}
}

func TestASignatureMadeByHandOutlivesItsName(t *testing.T) {
	_, key := newKey(t)
	target := newTarget(t)
	publishTo(t, target, nil, version("one"))
	manifest := stored(t, target, storekey.Manifest)
	signature := minisign.SignWithComments(*key, manifest, "by hand", "")
	overwrite(t, target, storekey.Signature, signature)

	publishWith(t, target, "two", nil, key)
	if got := stored(t, target, signedKey(manifest)); !bytes.Equal(got, signature) {
		t.Errorf("got %s, want %s", got, signature)
	}
}

func TestNoKeySignsWhatNoneOfThemHasSigned(t *testing.T) {
	_, stranger := newKey(t)
	_, old := newKey(t)
	public, next := newKey(t)
	target := newTarget(t)
	foreign, _ := publishWith(t, target, "foreign", nil, stranger)

	publishWith(t, target, "ours", []string{foreign}, old, next)
	if _, err := open(t, Options{Sources: []Source{target}, PublicKey: public, Publication: foreign}); !IsInvalid(err) {
		t.Errorf("got %v, want an invalid signature", err)
	}
}
