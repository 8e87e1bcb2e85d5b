package mirror

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"

	"rekindle/agent/assets"
	served "rekindle/agent/images/catalog"
	"rekindle/operator/directory/layout"
)

// image is a container image in a registry, for one architecture.
type image struct {
	name      string
	root      ocispec.Descriptor // an index, or the manifest itself
	manifests map[digest.Digest][]byte
	parts     []ocispec.Descriptor // configuration and layers
	repo      *remote.Repository
	fits      bool     // some manifest is for the architecture
	others    []string // the platforms that were left out
}

// image looks an image up. known is the digest from the lock file, or empty.
func (u *upstream) image(ctx context.Context, name, arch, known string) (*image, error) {
	ref, err := registry.ParseReference(name)
	if err != nil {
		return nil, err
	}
	mirrored := u.repository(ref, u.mirrors[ref.Host()])
	if known == "" {
		authority := mirrored
		if !u.trust {
			authority = u.repository(ref, nil)
		}
		root, err := authority.Resolve(ctx, ref.Reference)
		if err != nil {
			return nil, u.checksumError(ref.Host(), err)
		}
		known = root.Digest.String()
	}

	i := &image{name: name, manifests: map[digest.Digest][]byte{}, repo: mirrored}
	if i.root, err = i.repo.Resolve(ctx, known); err != nil {
		return nil, err
	}
	if err := i.read(ctx, i.root, arch); err != nil || i.fits {
		return i, err
	}
	return i, fmt.Errorf("has no image for linux/%s, only for %s", arch, strings.Join(i.others, ", "))
}

// repository returns an image's repository, in a mirror unless that is nil. The mirror is addressed by its own name, so that it gets its
// own credentials and can ask for a token.
func (u *upstream) repository(ref registry.Reference, mirror *url.URL) *remote.Repository {
	host, _, _ := strings.Cut(ref.Host(), ":")
	plainHTTP := assets.IsLoopback(host) // as in containerd and Docker
	if mirror != nil {
		ref.Registry, ref.Repository = mirror.Host, strings.TrimPrefix(mirror.Path+"/"+ref.Repository, "/")
		plainHTTP = mirror.Scheme == "http"
	}
	return &remote.Repository{Client: u.direct, Reference: ref, PlainHTTP: plainHTTP}
}

// checkPlatform reads the configuration of an image without an index, since nothing else says what it was built for.
func (i *image) checkPlatform(ctx context.Context, config ocispec.Descriptor, arch string) error {
	if config.Size > served.MaxManifest {
		return fmt.Errorf("its configuration has %d bytes, more than %d", config.Size, served.MaxManifest)
	}
	data, err := content.FetchAll(ctx, i.repo.Blobs(), config)
	if err != nil {
		return err
	}
	var built ocispec.Platform
	if err := json.Unmarshal(data, &built); err != nil {
		return fmt.Errorf("its configuration: %w", err)
	}
	if cmp.Or(built.OS, "linux") != "linux" || cmp.Or(built.Architecture, arch) != arch {
		return fmt.Errorf("has no image for linux/%s, only for %s/%s", arch, built.OS, built.Architecture)
	}
	return nil
}

// read fetches a manifest. For an index, it also fetches all that containerd wants for arch.
func (i *image) read(ctx context.Context, at ocispec.Descriptor, arch string) error {
	if at.Size > served.MaxManifest {
		return fmt.Errorf("its manifest has %d bytes, more than %d", at.Size, served.MaxManifest)
	}
	data, err := content.FetchAll(ctx, i.repo.Manifests(), at)
	if err != nil {
		return err
	}
	i.manifests[at.Digest] = data
	var found struct {
		Config    *ocispec.Descriptor
		Layers    []ocispec.Descriptor
		Manifests []ocispec.Descriptor
	}
	if err := json.Unmarshal(data, &found); err != nil {
		return err
	}
	if found.Config != nil {
		i.parts = append(append(i.parts, found.Layers...), *found.Config)
		i.fits = i.fits || at.Platform != nil || at.Digest == i.root.Digest
		for _, part := range i.parts {
			if err := part.Digest.Validate(); err != nil { // it becomes a file's name
				return fmt.Errorf("its manifest names the blob %q: %w", part.Digest, err)
			}
		}
		if at.Digest == i.root.Digest {
			return i.checkPlatform(ctx, *found.Config, arch)
		}
		return nil
	}
	for _, m := range found.Manifests {
		if !layout.Fetched(m, arch) {
			i.others = append(i.others, m.Platform.OS+"/"+m.Platform.Architecture)
			continue
		}
		if err := i.read(ctx, m, arch); err != nil {
			return err
		}
	}
	return nil
}

// downloads returns one download for each of the image's parts.
func (i *image) downloads() (all []download) {
	scheme := "https"
	if i.repo.PlainHTTP {
		scheme = "http"
	}
	for _, p := range i.parts {
		all = append(all, download{sum: p.Digest.Encoded(), size: p.Size,
			url: fmt.Sprintf("%s://%s/v2/%s/blobs/%s", scheme, i.repo.Reference.Host(), i.repo.Reference.Repository, p.Digest),
			do: func(r *http.Request) (*http.Response, error) {
				return i.repo.Client.Do(r.WithContext(auth.AppendRepositoryScope(r.Context(), i.repo.Reference, auth.ActionPull)))
			}})
	}
	return all
}

// write writes the image as a tar archive of an OCI layout, which keeps the registry's digest. The same image gives the same bytes. open opens a
// part by its SHA-256.
func (i *image) write(to io.Writer, open func(sum string) (*os.File, error)) error {
	out := tar.NewWriter(to)
	file := func(name string, size int64, r io.Reader) error {
		err := out.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o644})
		if err == nil {
			_, err = io.Copy(out, r)
		}
		return err
	}
	root := i.root
	root.Annotations = map[string]string{layout.NameAnnotation: served.Pulled(i.name)}
	index, err := json.Marshal(ocispec.Index{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageIndex,
		Manifests: []ocispec.Descriptor{root}})
	if err != nil {
		return err
	}
	marker := fmt.Sprintf(`{"imageLayoutVersion":%q}`, ocispec.ImageLayoutVersion)
	if err := file(ocispec.ImageLayoutFile, int64(len(marker)), strings.NewReader(marker)); err != nil {
		return err
	}
	if err := file(ocispec.ImageIndexFile, int64(len(index)), strings.NewReader(string(index))); err != nil {
		return err
	}
	for _, sum := range sortedKeys(i.manifests) {
		if err := file(blobPath(sum), int64(len(i.manifests[sum])), strings.NewReader(string(i.manifests[sum]))); err != nil {
			return err
		}
	}
	written := map[digest.Digest]bool{}
	for _, p := range i.parts {
		if written[p.Digest] {
			continue
		}
		written[p.Digest] = true
		f, err := open(p.Digest.Encoded())
		if err != nil {
			return err
		}
		err = file(blobPath(p.Digest), p.Size, f)
		_ = f.Close()
		if err != nil {
			return err
		}
	}
	return out.Close()
}

func blobPath(d digest.Digest) string { return "blobs/" + d.Algorithm().String() + "/" + d.Encoded() }
