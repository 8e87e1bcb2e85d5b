package assets

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"aead.dev/minisign"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Base is a publication that the other side of an air gap has. The zero value is none.
type Base struct {
	Publication Publication
	manifest    *Manifest
	signed      signedManifest
}

// ReadBase reads the beginning of an earlier bundle, or a copy of a store's manifest.json with its manifest.minisig beside it.
func ReadBase(path string) (Base, error) {
	f, err := os.Open(path)
	if err != nil {
		return Base{}, err
	}
	defer f.Close()

	b := &Bundle{file: f}
	if err := b.readHeader(tar.NewReader(f)); !errors.Is(err, ErrNoBundle) {
		return Base{b.Publication, b.Manifest, b.signed}, b.explain(err)
	}

	data, err := io.ReadAll(io.LimitReader(f, maxManifest+1))
	if err != nil {
		return Base{}, err
	}
	data = bytes.ReplaceAll(bytes.TrimPrefix(data, []byte("\ufeff")), []byte("\r\n"), []byte("\n")) // a transfer as text changes its ID
	signature, _ := os.ReadFile(filepath.Join(filepath.Dir(path), storekey.Signature))              // an unsigned store has none
	if b.use(signedManifest{Manifest: data, Signatures: []string{string(signature)}}) != nil {
		return Base{}, errors.New("neither a bundle nor a store's manifest.json")
	}
	return Base{b.Publication, b.Manifest, b.signed}, nil
}

// isSignedBy reports whether one of the keys has signed the publication.
func (b Base) isSignedBy(keys []minisign.PublicKey) bool {
	return slices.ContainsFunc(keys, func(key minisign.PublicKey) bool {
		return slices.ContainsFunc(b.signed.Signatures, func(s string) bool { return minisign.Verify(key, b.signed.Manifest, []byte(s)) })
	})
}

// WriteBundle writes a directory as a bundle, without the objects of since. options needs no Target. The result counts what is in the
// bundle as uploaded.
func WriteBundle(ctx context.Context, options PublishOptions, since Base, to io.Writer) (Result, error) {
	if since.manifest != nil && options.Key != nil && !since.isSignedBy(options.publicKeys()) { // the undo would make nodes trust it
		return Result{}, fmt.Errorf("--since: none of the keys has signed publication %s: give the key that has, and beside a manifest.json "+
			"its %s; or leave out --since", since.Publication, storekey.Signature)
	}
	from, err := openSourceDir(options)
	if err != nil {
		return Result{}, err
	}
	defer from.root.Close()

	m, err := scan(ctx, from, options.Progress)
	if err == nil && options.Approve != nil {
		err = options.Approve(m)
	}
	if err != nil {
		return Result{}, err
	}
	header, err := newBundleHeader(options, m, since)
	if err != nil {
		return Result{}, err
	}

	carried := since.lacks(m)
	for _, o := range carried.Objects {
		header.Objects = append(header.Objects, o.SHA256)
	}
	p := identify(m, header.Publication.Manifest, nil, nil)
	result := Result{Manifest: p.ID, Publication: p, Objects: len(m.Objects), Bytes: m.Total(), Uploaded: len(carried.Objects), Sent: carried.Total()}
	w := bundleWriter{Writer: tar.NewWriter(to), from: from, time: p.Time, report: StartPhase(options.Progress, "write", result.Sent)}
	return result, w.write(ctx, header, carried.Objects)
}

// lacks returns one object for each digest that a bundle has to carry. cluster.yaml is always among them: it tells whose bundle it is.
func (b Base) lacks(m *Manifest) *Manifest {
	has, lacking := map[string]bool{}, new(Manifest)
	if b.manifest != nil {
		for _, o := range b.manifest.Objects {
			has[o.SHA256] = o.Path != storekey.Cluster
		}
	}
	for _, o := range m.Objects {
		if !has[o.SHA256] {
			lacking.Objects = append(lacking.Objects, o)
		}
		has[o.SHA256] = true
	}
	return lacking
}

// newBundleHeader labels m, and signs it and the way back.
func newBundleHeader(options PublishOptions, m *Manifest, since Base) (h bundleHeader, err error) {
	h = bundleHeader{Version: bundleVersion, Keys: options.publicKeys(), Since: since.Publication}
	serial := max(int(time.Now().Unix()), since.Publication.Serial+2) // one lies between, for the undo of since
	if h.Publication, err = labelAndSign(options, m, serial, "", options.By); err != nil || since.manifest == nil {
		return h, err
	}

	earlier := &Manifest{Version: manifestVersion, Objects: since.manifest.Objects}
	options.Origin = Origin{Author: options.Origin.Author, Commit: since.manifest.label.origin.Commit}
	undo, err := labelAndSign(options, earlier, serial+1, since.Publication.ID, since.manifest.label.by)
	h.Undo = &undo
	return h, err
}

func labelAndSign(options PublishOptions, m *Manifest, serial int, repeats, by string) (s signedManifest, err error) {
	if m.label, err = bundleLabel(serial, repeats, by, options.Origin); err != nil {
		return s, err
	}
	if s.Manifest, err = m.Encode(); err != nil {
		return s, err
	}
	for _, key := range options.keys() {
		s.Signatures = append(s.Signatures, string(key.sign(s.Manifest)))
	}
	_, err = ParseManifest(s.Manifest) // a limit must not show only on the other side
	return s, err
}

type bundleWriter struct {
	*tar.Writer
	from   *sourceDir
	time   time.Time
	report func(bytes int64)
}

func (w bundleWriter) write(ctx context.Context, header bundleHeader, objects []Object) error {
	data, err := json.Marshal(header)
	if err != nil {
		return err
	}
	if err := w.begin(headerName(data), int64(len(data))); err != nil {
		return err
	}
	if _, err := w.Write(data); err != nil {
		return err
	}

	for _, o := range objects {
		if err := w.writeObject(ctx, o); err != nil {
			return fmt.Errorf("%s: %w", o.Path, err)
		}
	}
	return w.Close()
}

func (w bundleWriter) begin(name string, size int64) error {
	return w.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o600, ModTime: w.time})
}

func (w bundleWriter) writeObject(ctx context.Context, o Object) error {
	f, err := w.from.open(o.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := w.begin(storekey.Object(o.SHA256), o.Size); err != nil {
		return err
	}

	digest := chosenDigest()
	for i := range o.Chunks {
		h := digest.new()
		offset, length := chunkSpan(o.Size, i)
		if err := hashRange(ctx, f, offset, length, h, w); err != nil {
			return err
		}
		if digest.verify(h, o, i) != nil {
			return fmt.Errorf("%w while it was read; run the command when nothing writes to it", store.ErrConflict)
		}
		w.report(length)
	}
	return nil
}
