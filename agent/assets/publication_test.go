package assets

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

func TestPublicationString(t *testing.T) {
	for want, p := range map[string]Publication{"": {}, "111111111111": {ID: ones}, "7 (111111111111)": {ID: ones, Serial: 7}} {
		if got := p.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestBefore(t *testing.T) {
	now := time.Now()
	current := Publication{Serial: 5, Time: now}
	for p, want := range map[Publication]bool{
		{Serial: 4, Time: now}:                 true,
		{Serial: 0, Time: now.Add(-time.Hour)}: true,
		{Serial: 5, Time: now.Add(-time.Hour)}: false,
		{Serial: 1, Time: now.Add(time.Hour)}:  false,
		{Serial: 0}:                            false,
	} {
		if got := p.Before(current); got != want {
			t.Errorf("%d at %s: Before = %t, want %t", p.Serial, p.Time, got, want)
		}
	}
}

func TestSerialsAndHistory(t *testing.T) {
	target := newTarget(t)
	if _, err := ReadEntry(t.Context(), target, ""); !errors.Is(err, store.ErrAbsent) {
		t.Errorf("an empty store: %v, want store.ErrAbsent", err)
	}

	released := publishAsReleased(t, target, nil, version("released"))
	if same := publishTo(t, target, nil, version("released")); !same.Unchanged || same.Publication != (Publication{ID: released.Manifest}) {
		t.Errorf("the same objects over a released manifest: %+v", same)
	}
	first := publishTo(t, target, nil, version("one"))
	if same := publishTo(t, target, nil, version("one")); !same.Unchanged || same.Publication != first.Publication {
		t.Errorf("the same objects: %+v, want %s unchanged", same, first.Publication)
	}

	var second Result
	synctest.Test(t, func(t *testing.T) { // this publisher's clock is years behind
		var err error
		second, err = Publish(t.Context(), PublishOptions{Dir: tree(t, version("two")), Target: target, After: 6})
		if err != nil || !first.Publication.Before(second.Publication) {
			t.Errorf("got %s at %s, %v; want it after %s", second.Publication, second.Publication.Time, err, first.Publication.Time)
		}
	})

	id := ""
	for _, serial := range []int{7, 1, 0} {
		entry, err := ReadEntry(t.Context(), target, id)
		if err != nil || entry.Serial != serial || len(entry.Objects) != 1 || (entry.Previous == "") != (serial == 0) {
			t.Fatalf("got %s after %q, %v; want serial %d", entry, entry.Previous, err, serial)
		}
		id = entry.Previous
	}
	if _, err := ReadEntry(t.Context(), target, zeros); !errors.Is(err, store.ErrAbsent) {
		t.Errorf("an unknown ID: %v, want store.ErrAbsent", err)
	}
}

// Two publishers of the same objects do not conflict, although their manifests differ.
func TestTwoPublishersAtDifferentTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		public, secret := newKey(t)
		target := newTarget(t)
		files := map[string][]byte{storekey.Cluster: []byte("same")}
		var theirs Result
		raced := &racedTarget{target, func() {
			time.Sleep(time.Second)
			theirs = publishTo(t, target, secret, files)
		}}

		ours := publishTo(t, raced, secret, files)
		got := opened(t, Options{Sources: []Source{target}, PublicKey: public}).Publication()
		if ours.Publication != theirs.Publication || got != theirs.Publication {
			t.Errorf("ours is %s, the store has %s; want %s", ours.Publication, got, theirs.Publication)
		}
	})
}
