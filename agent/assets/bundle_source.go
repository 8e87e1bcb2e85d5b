package assets

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"strings"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Over returns a source that reads as the target will once the bundle is published, for a preview.
func (b *Bundle) Over(target Source) Source { return bundleSource{Source: target, bundle: b} }

type bundleSource struct {
	Source
	bundle *Bundle
}

// Read implements Source.
func (s bundleSource) Read(ctx context.Context, key string, r store.Range) (io.ReadCloser, error) {
	if key == storekey.Publication(s.bundle.Publication.ID) {
		return io.NopCloser(bytes.NewReader(s.bundle.signed.Manifest)), nil
	}
	content := s.bundle.objects[strings.TrimPrefix(key, storekey.Objects)]
	if content == nil {
		return s.Source.Read(ctx, key, r)
	}
	return io.NopCloser(io.NewSectionReader(content, r.Offset, cmp.Or(r.Length, content.Size()-r.Offset))), nil
}

// Cluster returns the publication's cluster.yaml, or nil if it has none. Only that of an undo is read from the target.
func (b *Bundle) Cluster(ctx context.Context, target Source) ([]byte, error) {
	return storedCluster(ctx, b.Over(target), b.Manifest)
}

// section is an object in a bundle, which stays open.
type section struct{ io.ReaderAt }

func (section) Close() error { return nil }

func (b *Bundle) content(o Object) (openObject, error) { return section{b.objects[o.SHA256]}, nil }
