//go:build machine

package files

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
	"rekindle/test/storm/drawn"
)

// ownBundle is the file that an image names in AWS_CA_BUNDLE.
const ownBundle = "/etc/rekindle/ca.pem"

// authorities are the files from which an image can trust the region's CA. Each image has it in only one, or none would matter.
var authorities = []string{ownBundle, drawn.SystemBundle, region.Trusted}

// image is the disk of a machine that has not booted.
type image struct {
	files map[string]string // on top of the baked layers, by path
	root  string
	tree  tree
}

// world is the region that all clusters share.
type world struct {
	*region.Region
	out     string           // gets the journals
	images  map[string]image // by authority
	ofGroup sync.Map         // the image of each Auto Scaling group
}

func openWorld(t *testing.T, out string) *world {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, dir := context.WithoutCancel(t.Context()), region.RunDir()
	base, err := nspawn.Base(ctx, baseDir)
	must(errors.Join(err, os.RemoveAll(out)))

	w := &world{out: out, images: map[string]image{}}
	w.Region, err = region.Open(ctx, region.Options{
		Dir: dir, Image: filepath.Join(dir, "image") + ":" + base, Assets: filepath.Join(dir, "assets"),
		Binary: filepath.Join(dir, "rekindle"), Unpublished: true, Prepare: w.useImage,
	})
	must(err)
	t.Cleanup(func() { must(w.Close()) })
	stop, err := w.ServeNames(ctx)
	must(err)
	t.Cleanup(stop)

	system, err := os.ReadFile(base + drawn.SystemBundle)
	must(err)
	for _, authority := range authorities {
		files := map[string]string{"/etc/resolv.conf": region.ResolvConf, authority: w.Authority()}
		switch authority {
		case ownBundle:
			files["/etc/rekindle/agent.env"] = "AWS_CA_BUNDLE=" + ownBundle + "\n"
		case drawn.SystemBundle:
			files[authority] += string(system)
		}

		disk, err := nspawn.New(nspawn.Options{
			Name: "image", Base: w.Image, Dir: filepath.Join(dir, "images", filepath.Base(authority)), Files: files,
		})
		must(err)
		t.Cleanup(func() { must(disk.Close()) })
		entries, err := readTree(disk.Root)
		must(err)
		w.images[authority] = image{files: files, root: disk.Root, tree: entries}
	}
	return w
}

// useImage gives a machine the image of its group.
func (w *world) useImage(m *nspawn.Options) error {
	of, _ := w.ofGroup.Load(w.Cloud.Instance(m.Name).Group)
	m.Files = maps.Clone(of.(image).files)
	return nil
}
