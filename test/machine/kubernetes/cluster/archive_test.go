package cluster

import (
	"path/filepath"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"rekindle/test/machine/kubernetes/images"
)

// Sharing the compressed layer does not change an image's digest.
func TestEachImageKeepsDigests(t *testing.T) {
	archive, layer := filepath.Join(t.TempDir(), "two.tar"), images.NewLayer()
	layer.Text("etc/hello", "hello\n")
	err := images.Write(archive, images.Image{Tags: []string{"example.com/a:1", "example.com/a:2"}, Layer: layer},
		images.Image{Tags: []string{"example.com/b:1"}, User: "1234"})
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	err = eachImage(archive, func(tag name.Tag, image v1.Image) error {
		seen++
		plain, err := tarball.ImageFromPath(archive, &tag)
		if err != nil {
			return err
		}
		want, err := plain.Digest()
		if err != nil {
			return err
		}
		got, err := image.Digest()
		if got != want {
			t.Errorf("%s: got %s, want %s", tag, got, want)
		}
		return err
	})
	if err != nil || seen != 3 {
		t.Errorf("%d images: %v", seen, err)
	}
}
