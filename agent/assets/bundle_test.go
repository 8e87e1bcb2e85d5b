package assets

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"aead.dev/minisign"

	"rekindle/agent/store"
)

// bundled returns a bundle of files. since may be nil.
func bundled(t testing.TB, files map[string][]byte, since []byte, keys ...*minisign.PrivateKey) []byte {
	t.Helper()
	options := PublishOptions{Dir: tree(t, files)}
	if len(keys) > 0 {
		options.Key, options.MoreKeys = keys[0], keys[1:]
	}
	var base Base
	var errBase error
	if since != nil {
		base, errBase = ReadBase(archived(t, since))
	}

	var out bytes.Buffer
	if _, err := WriteBundle(t.Context(), options, base, &out); err != nil || errBase != nil {
		t.Fatal(err, errBase)
	}
	return out.Bytes()
}

// carryIn does what `rekindle publish FILE` does.
func carryIn(t testing.TB, data []byte, target Target, undo bool) (Result, error) {
	b, err := OpenBundle(archived(t, data))
	if err != nil {
		return Result{}, err
	}
	defer b.Close()
	if undo {
		err = b.UseUndo()
	}
	if err = errors.Join(err, b.Verify(t.Context(), nil)); err != nil {
		return Result{}, err
	}
	return b.Publish(t.Context(), PublishOptions{Target: target})
}

func withProgram(text string) map[string][]byte {
	return map[string][]byte{"a": []byte(text), "program": noise(1, 1024)}
}

func TestBundlesFollowEachOther(t *testing.T) {
	public, key := newKey(t)
	nextPublic, nextKey := newKey(t)
	target, cache := newTarget(t), t.TempDir()
	previous := publishTo(t, target, key, version("0")).Manifest
	one := bundled(t, withProgram("1"), nil, key)
	two := bundled(t, withProgram("2"), one, key)
	both := bundled(t, withProgram("3"), two, key, nextKey)

	for _, step := range []struct {
		bundle    []byte
		undo      bool
		key, want string
	}{{one, false, public, "1"}, {two, false, public, "2"}, {two, true, public, "1"}, {both, false, public, "3"},
		{bundled(t, withProgram("4"), both, nextKey), false, nextPublic, "4"}} {
		result, err := carryIn(t, step.bundle, target, step.undo)
		if err != nil {
			t.Fatal(step.want, err)
		}
		serves(t, opened(t, Options{Sources: []Source{target}, PublicKey: step.key, CacheDir: cache}), step.want, "")
		if again, err := carryIn(t, step.bundle, target, step.undo); err != nil || !again.Unchanged {
			t.Errorf("%s again: got %+v, %v; want it unchanged", step.want, again, err)
		}
		if entry, err := ReadEntry(t.Context(), target, ""); err != nil || entry.Previous != previous {
			t.Errorf("%s follows %q (%v), want %s", step.want, entry.Previous, err, previous)
		}
		previous = result.Manifest
	}
}

func TestUndoNeverReturnsToWhatWasUndone(t *testing.T) {
	target, good := newTarget(t), bundled(t, version("good"), nil)
	bad := bundled(t, version("bad"), good)
	next := bundled(t, version("next"), bad)
	for i, data := range [][]byte{good, bad, bad, next, next} {
		if _, err := carryIn(t, data, target, i == 2 || i == 4); (err != nil) != (i == 4) {
			t.Errorf("step %d: got %v, want only the last one refused", i, err)
		}
	}
}

// countingTarget fails every write after some.
type countingTarget struct {
	Target
	left atomic.Int64
}

func (c *countingTarget) Ensure(ctx context.Context, key string, content store.Content) (bool, error) {
	if c.left.Add(-1) < 0 {
		return false, store.ErrDenied
	}
	return c.Target.Ensure(ctx, key, content)
}

func (c *countingTarget) Put(ctx context.Context, key string, data []byte, was store.Version) (store.Version, error) {
	if c.left.Add(-1) < 0 {
		return "", store.ErrDenied
	}
	return c.Target.Put(ctx, key, data, was)
}

func TestBundlesThatDoNotFit(t *testing.T) {
	_, key := newKey(t)
	_, other := newKey(t)
	one := bundled(t, version("1"), nil, key)
	two := bundled(t, version("2"), one, key)
	three := bundled(t, withProgram("3"), two, key)
	target := &countingTarget{Target: newTarget(t)}
	if _, err := carryIn(t, two, target.Target, false); err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		data []byte
		want error
	}{
		"older":       {one, ErrOlder},
		"another key": {bundled(t, version("x"), nil, other), ErrForeign},
		"unsigned":    {bundled(t, version("x"), two), ErrForeign},
		"one skipped": {bundled(t, withProgram("4"), three, key), ErrIncomplete},
		"compressed":  {gzipped(t, three), ErrNoBundle},
		"half zeros":  {append(bytes.Clone(three[:len(three)-2560]), make([]byte, 2560)...), ErrDamaged},
	} {
		if _, err := carryIn(t, c.data, target, false); !errors.Is(err, c.want) || target.left.Load() != 0 {
			t.Errorf("%s: got %v after %d writes, want %v and none", name, err, -target.left.Load(), c.want)
		}
	}
}

func TestAHeaderBeyondTheLimitIsNotRead(t *testing.T) {
	var data bytes.Buffer
	if err := tar.NewWriter(&data).WriteHeader(&tar.Header{Name: headerName(nil), Size: 3 << 30}); err != nil {
		t.Fatal(err)
	}
	if _, err := carryIn(t, data.Bytes(), nil, false); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "the limit is") {
		t.Errorf("got %v, want damage that names the limit", err)
	}
}

func TestEveryCutAndFlipOfABundle(t *testing.T) {
	_, key := newKey(t)
	whole := bundled(t, withProgram("1"), nil, key)
	target := &countingTarget{Target: newTarget(t)}
	for at := 0; at < len(whole)-1024; at += 16 { // tar ends with two empty blocks
		if _, err := carryIn(t, whole[:at], target, false); !errors.Is(err, ErrCut) {
			t.Errorf("cut at %d: got %v, want it called cut", at, err)
		}
		if whole[at] == 0 || at < len(bundlePrefix) { // padding, or no bundle at all
			continue
		}
		flipped := bytes.Clone(whole)
		flipped[at] ^= 1
		if _, err := carryIn(t, flipped, target, false); !errors.Is(err, ErrDamaged) {
			t.Errorf("flipped at %d: got %v, want it called damaged", at, err)
		}
	}
}

func TestBundleResumesAfterAnyWrite(t *testing.T) {
	public, key := newKey(t)
	data := bundled(t, withProgram("1"), nil, key)
	for writes, stopped := int64(0), true; stopped; writes++ {
		target := &countingTarget{Target: newTarget(t)}
		publishTo(t, target.Target, key, version("0"))
		target.left.Store(writes)
		first, err := carryIn(t, data, target, false)
		stopped = err != nil
		fetched(t, opened(t, Options{Sources: []Source{target}, PublicKey: public}), "a") // the old one or the new

		second, err := carryIn(t, data, target.Target, false)
		if err != nil || first.Uploaded+second.Uploaded > 2 {
			t.Fatalf("after %d writes: %v, with %d and %d uploads of 2 objects", writes, err, first.Uploaded, second.Uploaded)
		}
		serves(t, opened(t, Options{Sources: []Source{target}, PublicKey: public}), "1", "")
	}
}

func FuzzBundle(f *testing.F) {
	f.Add(bundled(f, version("1"), nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		target := newTarget(t)
		if _, err := carryIn(t, data, target, false); err == nil {
			serves(t, opened(t, Options{Sources: []Source{target}}), "1", "")
		}
	})
}
