package layout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"rekindle/agent/assets"
	"rekindle/agent/images/catalog"
	"rekindle/internal/human"
)

// Import adds the images of an OCI layout, of `docker save` or of skopeo's `dir:`, each as a directory or an archive. If name is not "",
// the source's only image gets that name. Among images that have only tags, its tag chooses one; without a tag, all keep theirs.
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
		listed, err = l.convert(dir, name != "")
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

// convert stores the images of a directory that is no OCI layout.
func (l *Layout) convert(dir string, named bool) ([]ocispec.Descriptor, error) {
	listed, err := l.convertDocker(dir)
	if !errors.Is(err, errNoImage) {
		return listed, err
	}
	if dirs := skopeoDirs(dir); len(dirs) > 0 {
		return l.convertSkopeo(dir, dirs, named)
	}
	return nil, err
}

// maxUnpacked bounds the content of an archive, in bytes.
const maxUnpacked = 256 << 30

// withNames returns images by their names, or by the one that is given. Beside named images, unnamed ones are attestations.
func withNames(listed []ocispec.Descriptor, given string) (map[string]ocispec.Descriptor, error) {
	isUnnamed := func(d ocispec.Descriptor) bool { return nameOf(d) == "" }
	if named := slices.DeleteFunc(slices.Clone(listed), isUnnamed); len(named) > 0 {
		listed = named
	} else if tags := bareTags(listed); len(tags) > 1 {
		return withTags(tags, given)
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

// bareTags returns the images that have a tag without a repository, unless they are all the same.
func bareTags(listed []ocispec.Descriptor) map[string]ocispec.Descriptor {
	tags, digests := map[string]ocispec.Descriptor{}, map[string]bool{}
	for _, d := range listed {
		if tag := d.Annotations[ocispec.AnnotationRefName]; tag != "" {
			tags[tag], digests[string(d.Digest)] = d, true
		}
	}
	if len(digests) < 2 {
		return nil
	}
	return tags
}

// withTags names all images after a repository, or returns the one that has the given name's tag.
func withTags(tags map[string]ocispec.Descriptor, given string) (map[string]ocispec.Descriptor, error) {
	repository, all := catalog.Repository(given), map[string]ocispec.Descriptor{}
	for tag, d := range tags {
		if given == "" || given != repository && given != repository+":"+tag {
			continue
		}
		name, err := Name(repository + ":" + tag)
		if err != nil {
			return nil, err
		}
		all[name] = d
	}

	if len(all) == 0 {
		listed := human.Shorten(strings.Join(slices.Sorted(maps.Keys(tags)), ", "), 200, "...")
		return nil, fmt.Errorf("its images have only the tags %s: give --name REPOSITORY for all, or --name REPOSITORY:TAG for one", listed)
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
