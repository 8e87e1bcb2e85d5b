package assets

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

func TestRepublish(t *testing.T) {
	public, secret := newKey(t)
	target := newTarget(t)
	first := publishTo(t, target, secret, map[string][]byte{"a": []byte("one"), storekey.Cluster: []byte("1")})
	previous := publishTo(t, target, secret, map[string][]byte{"a": []byte("two"), storekey.Cluster: []byte("2")}).Publication

	id := first.Manifest
	for range 2 { // an earlier publication, then the current one
		result, err := Republish(t.Context(), PublishOptions{Target: target, Key: secret}, id)
		if err != nil || result.Unchanged || result.Publication.Serial != previous.Serial+1 {
			t.Fatalf("got %+v, %v; want the serial after %s", result, err, previous)
		}
		entry, err := ReadEntry(t.Context(), target, "")
		if err != nil || entry.Publication != result.Publication || entry.Repeats != id || entry.Previous != previous.ID {
			t.Errorf("got %s, which repeats %s after %s, %v", entry, entry.Repeats, entry.Previous, err)
		}
		serves(t, opened(t, Options{Sources: []Source{target}, PublicKey: public}), "one", "")
		if got := stored(t, target, storekey.Cluster); string(got) != "1" {
			t.Errorf("cluster.yaml = %q, want 1", got)
		}
		id, previous = result.Manifest, result.Publication
	}
}

func TestRepublishRefuses(t *testing.T) {
	_, secret := newKey(t)
	_, other := newKey(t)
	target := store.NewPublicDir(t.TempDir())
	unsigned := publishTo(t, target, nil, version("unsigned"))
	foreign := publishTo(t, target, other, version("foreign"))
	lost := publishTo(t, target, secret, version("lost"))
	spoiled := publishTo(t, target, secret, map[string][]byte{storekey.Cluster: []byte("1")})
	current := publishTo(t, target, secret, version("current"))
	overwrite(t, target, storekey.Object(sha256Of([]byte("1"))), []byte("2"))
	if err := os.Remove(filepath.Join(pathOf(target), storekey.Object(sha256Of([]byte("lost"))))); err != nil {
		t.Fatal(err)
	}

	options := PublishOptions{Target: target, Key: secret}
	for id, want := range map[string]string{
		unsigned.Manifest: "not made with this key",
		foreign.Manifest:  "not made with this key",
		lost.Manifest:     "choose another publication",
		spoiled.Manifest:  "sha256 mismatch",
	} {
		if _, err := Republish(t.Context(), options, id); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	_, err := Republish(t.Context(), options, current.Manifest, Loan{From: unsigned.Publication, Version: "1.37.2"})
	if err == nil || !strings.Contains(err.Error(), "not made with this key") {
		t.Errorf("a loan from an unsigned publication: %v, want a refusal", err)
	}
	if _, err := Republish(t.Context(), options, zeros); !errors.Is(err, store.ErrAbsent) {
		t.Errorf("an unknown ID: %v, want store.ErrAbsent", err)
	}
	if _, err := Republish(t.Context(), PublishOptions{Target: target}, current.Manifest); err == nil {
		t.Error("an unsigned manifest replaced a signed one")
	}
	serves(t, opened(t, Options{Sources: []Source{target}}), "current", "")
}
