package layout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"rekindle/agent/assets"
)

// Import adds the images of an OCI layout, of an archive of one, or of `docker save`. If name is not "", the
// source has one image, which gets that name.
func (l *Layout) Import(ctx context.Context, source, name string) (err error) {
	if err := os.MkdirAll(l.temp, 0o755); err != nil {
		return err
	}
	temp, err := os.MkdirTemp(l.temp, "import-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()

	dir := source
	if info, err := os.Stat(source); err != nil || !info.IsDir() {
		dir = temp
		if err := assets.Unpack(ctx, source, dir, assets.Limits{Bytes: maxUnpacked}); err != nil {
			return fmt.Errorf("not a whole tar archive, plain or with gzip or zstd: %w", err)
		}
	}

	from := &Layout{dir: dir}
	listed, err := readIndex(dir)
	if errors.Is(err, fs.ErrNotExist) {
		from = l
		listed, err = l.convertDocker(dir)
	}
	if err != nil {
		return err
	}
	named, err := withNames(listed, name)
	if err != nil {
		return err
	}

	for name, root := range named {
		if err := l.copyImage(ctx, from, root); err != nil {
			return fmt.Errorf("%s: %w; save it again", name, err)
		}
		if err := l.Add(name, root); err != nil {
			return err
		}
	}
	for _, d := range listed {
		l.AddTag(nameOf(d))
	}
	return nil
}

// maxUnpacked bounds the content of an archive, in bytes.
const maxUnpacked = 256 << 30

// withNames returns images by their names, or by the one that is given. Beside named images, unnamed ones are attestations.
func withNames(listed []ocispec.Descriptor, given string) (map[string]ocispec.Descriptor, error) {
	isUnnamed := func(d ocispec.Descriptor) bool { return nameOf(d) == "" }
	if named := slices.DeleteFunc(slices.Clone(listed), isUnnamed); len(named) > 0 {
		listed = named
	} else if given == "" || len(listed) == 0 {
		return nil, errors.New("it has no image with a name: give one with --name")
	}

	all := map[string]ocispec.Descriptor{}
	for _, d := range listed {
		name, err := Name(cmp.Or(given, nameOf(d)))
		if err != nil {
			return nil, err
		}
		if other, taken := all[name]; taken && other.Digest != d.Digest {
			return nil, fmt.Errorf("it has several images that would be named %s: save one image, or leave out --name", name)
		}
		if _, pinned, ok := strings.Cut(name, "@"); ok && pinned != string(d.Digest) {
			return nil, fmt.Errorf("%s has the digest %s here: add it from its registry, or name it by a tag", name, d.Digest)
		}
		all[name] = d
	}
	return all, nil
}

func (l *Layout) copyImage(ctx context.Context, from *Layout, root ocispec.Descriptor) error {
	image, err := from.Describe(root.Digest)
	if err != nil || from == l {
		return err
	}
	for d := range image.Blobs {
		if err := cmp.Or(ctx.Err(), l.PutFile(d, from.File(d))); err != nil {
			return err
		}
	}
	return nil
}
