package cluster

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"rekindle/test/machine/kubernetes/images"
	"rekindle/test/machine/kubernetes/release"
	"rekindle/test/machine/nspawn"
	"rekindle/test/machine/region"
)

// imageSource says how to make another project's image. The keys of its maps are paths in the image.
type imageSource struct {
	release.Project
	tag      string
	path     string // of the program
	asArgs   bool   // its pods name the program among their arguments
	user     string // "" for root
	dir      string // the working directory
	more     map[string]release.Project
	files    map[string]string // files or directories of the program's module
	packages string            // of Debian, beside those that nodes have
	debian   []string          // files that the program runs
	links    map[string]string
}

// write makes the image. It names the fake region's endpoint, so that the add-on's values need not.
func (i imageSource) write(ctx context.Context, to string, trees []string) error {
	layer := images.NewLayer()
	if err := errors.Join(i.addPrograms(ctx, layer), i.addFiles(ctx, layer), i.addDebian(ctx, layer, trees)); err != nil {
		return err
	}

	image := images.Image{
		Tags: []string{i.tag}, Layer: layer, Arch: i.Arch, User: i.user, Dir: i.dir, Env: []string{"AWS_ENDPOINT_URL=" + region.PlainAPI},
	}
	if !i.asArgs {
		image.Entrypoint = []string{"/" + i.path}
	}
	return images.Write(to, image)
}

func (i imageSource) addPrograms(ctx context.Context, layer *images.Layer) error {
	add := func(to string, p release.Project) error {
		program, err := p.Build(ctx)
		if err != nil {
			return err
		}
		return layer.Add(to, program)
	}

	err := add(i.path, i.Project)
	for to, p := range i.more {
		err = errors.Join(err, add(to, p))
	}
	return err
}

func (i imageSource) addFiles(ctx context.Context, layer *images.Layer) error {
	source, err := release.Source(ctx, i.Module)
	if err != nil {
		return err
	}

	for to, from := range i.files {
		err = errors.Join(err, fs.WalkDir(os.DirFS(source), from, func(name string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() {
				return err
			}
			return layer.Add(path.Join(to, name[len(from):]), filepath.Join(source, name))
		}))
	}
	return err
}

func (i imageSource) addDebian(ctx context.Context, layer *images.Layer, trees []string) error {
	if i.packages != "" {
		more, err := nspawn.Layer(ctx, trees[len(trees)-1], i.packages)
		if err != nil {
			return err
		}
		trees = slices.Insert(slices.Clone(trees), len(trees)-1, more)
	}

	for name, target := range i.links {
		layer.Link(name, target)
	}
	return layer.Take(trees, i.debian...)
}
