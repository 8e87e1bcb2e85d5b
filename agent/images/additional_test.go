package images

import (
	"context"
	"errors"
	"slices"
	"testing"

	"rekindle/internal/osfile"
)

const (
	cniImage = "example.com/cni:2"
	ownImage = "example.com/db:2"
)

// beside is a node that is offered archives beside its own.
type beside struct {
	*testing.T
	*Additional
	containerd *containerd
	own        []Archive
	fetched    int
}

func newBeside(t *testing.T) *beside {
	t.Helper()
	im, c, own := node(t)
	b := &beside{T: t, containerd: c, own: own}
	b.Additional = &Additional{Importer: Importer{Host: im.Host, Run: im.Run},
		Own:   func() ([]Archive, error) { return b.own, nil },
		Space: func(string) (osfile.Space, error) { return osfile.Space{Total: 1000, Free: 500}, nil }}
	if err := b.Take(t.Context(), []Offer{b.offer("early", cniImage)}); !errors.Is(err, ErrOwnFirst) {
		t.Fatalf("before its own images: got %v, want ErrOwnFirst", err)
	}
	b.sync()
	return b
}

// offer returns an archive with one image, whose ID depends on its first name.
func (b *beside) offer(name string, images ...string) Offer {
	b.containerd.archives["/"+name] = images
	write(b.T, b.Host.Root(), name, saved(b.T, images...))
	return Offer{Archive: Archive{Path: "/" + name, SHA256: name}, Name: name, Fetch: func(context.Context) error { b.fetched++; return nil }}
}

func (b *beside) take(offers ...Offer) (did string) {
	b.Helper()
	if err := b.Take(b.Context(), offers); err != nil {
		b.Fatal(err)
	}
	return b.containerd.did()
}

func (b *beside) sync(more ...Archive) (did string) {
	b.Helper()
	if _, err := b.Sync(b.Context(), slices.Concat(b.own, more)); err != nil {
		b.Fatal(err)
	}
	return b.containerd.did()
}

func TestAdditionalImagesStayWhileTheyAreOffered(t *testing.T) {
	b := newBeside(t)
	cni := b.offer("cni", cniImage)
	expect(t, "offered", b.take(cni), "import /cni")
	expect(t, "offered again", b.take(cni), "")
	expect(t, "the node tries that publication", b.sync(cni.Archive), "")
	expect(t, "it goes back", b.sync(), "")

	delete(b.containerd.images, cniImage)
	expect(t, "containerd has lost it", b.take(cni), "import /cni")
	expect(t, "no longer offered", b.take(), "remove "+cniImage+"; remove sha256:"+cniImage)
}

func TestAdditionalImagesDisturbNothing(t *testing.T) {
	b := newBeside(t)
	b.containerd.images["example.com/pulled:1"] = managedLabel
	large := b.offer("large", "example.com/large:1")
	large.Size = 100
	offers := []Offer{b.offer("moves", ownImage), b.offer("pulled", "example.com/pulled:1"), large,
		b.offer("same", "docker.io/library/web:1", "example.com/web:latest")}

	expect(t, "offered", b.take(offers...), "import /same")
	expect(t, "offered again", b.take(offers...), "")
	if b.fetched != 3 {
		t.Errorf("%d downloads, want 3", b.fetched)
	}
}

func TestFailedOfferStopsNoOther(t *testing.T) {
	b := newBeside(t)
	lost, errLost := b.offer("lost", "example.com/lost:1"), errors.New("lost")
	lost.Fetch = func(context.Context) error { return errLost }
	if err := b.Take(t.Context(), []Offer{lost, b.offer("cni", cniImage)}); !errors.Is(err, errLost) {
		t.Errorf("got %v, want the failure", err)
	}
	expect(t, "offered", b.containerd.did(), "import /cni")
}

// A master's own archives are also the offered ones. Its trial moves a tag.
func TestGoingBackRestoresATagThatIsAlsoOffered(t *testing.T) {
	b := newBeside(t)
	stable, next := b.offer("stable", cniImage), b.offer("next", cniImage)
	b.sync(stable.Archive)
	b.take(stable)
	expect(t, "the trial", b.sync(next.Archive), "import /next")
	expect(t, "going back", b.sync(stable.Archive), "import /stable")
}

func TestPartlyRemovedArchiveIsImportedAgain(t *testing.T) {
	b := newBeside(t)
	bundle := b.offer("bundle", cniImage, "example.com/idle:1")
	b.take(bundle)
	b.containerd.running = []string{cniImage}
	b.take()
	expect(t, "in the node's turn", b.sync(bundle.Archive), "import /bundle")
}

// A trial moves a tag, and ends before the earlier archive is cleared away.
func TestGoingBackRestoresATagAfterAnUnfinishedImport(t *testing.T) {
	b := newBeside(t)
	stable, next := b.offer("stable", cniImage), b.offer("next", cniImage)
	b.sync(stable.Archive)
	if _, err := b.ImportRequired(t.Context(), []Archive{next.Archive}, []string{cniImage}); err != nil {
		t.Fatal(err)
	}
	expect(t, "the trial", b.containerd.did(), "import /next")
	expect(t, "going back", b.sync(stable.Archive), "import /stable")
	expect(t, "again", b.sync(stable.Archive), "")
}
