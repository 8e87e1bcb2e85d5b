package assets

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"aead.dev/minisign"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// defaultUploads is the default of PublishOptions.Parallel.
const defaultUploads = 4

// PublishOptions configures Publish and Republish.
type PublishOptions struct {
	Dir      string
	Target   Target
	Key      *minisign.PrivateKey // signs the manifest; nil publishes it unsigned. SecretKey reads one.
	Parallel int                  // objects uploaded at a time; default 4
	Progress func(Progress)       // if set, called often, by one goroutine at a time
	After    int                  // the new serial is greater than this, and greater than the current manifest's
	By       string               // the version of rekindle, by which an older agent knows that it may be too old
	Origin   Origin

	// MoreKeys sign after Key, while nodes change from one key to another.
	MoreKeys []*minisign.PrivateKey
	// Bootable are the IDs of earlier publications. One that any of the keys has signed gets the others' signatures too.
	Bootable []string
	// Warn, if set, is told what the operator should know. It may be called concurrently.
	Warn func(text string)

	// Omit, if set, reports which files and directories of Dir are left out, by their paths with slashes.
	Omit func(path string) bool
	// Generated maps further paths of the publication to the files that have their content.
	Generated map[string]string
	// Approve, if set, sees the new manifest before anything is written, and stops the publication with an error. If somebody else
	// publishes after Approve was called, Publish fails with store.ErrConflict.
	Approve func(*Manifest) error

	carried []signingKey // take the place of the keys when a bundle is published
}

// publicKey returns the public half of Key, or nil if there is no key.
func (o PublishOptions) publicKey() *minisign.PublicKey {
	if o.Key == nil {
		return nil
	}
	return new(o.Key.Public().(minisign.PublicKey))
}

func (o PublishOptions) warn(texts ...string) {
	if o.Warn == nil {
		return
	}
	for _, text := range texts {
		o.Warn(text)
	}
}

// Result summarises what Publish did.
type Result struct {
	Manifest  string // sha256 of manifest.json
	Objects   int
	Bytes     int64
	Uploaded  int // objects that were not there yet
	Sent      int64
	Unchanged bool // the store already had this manifest
	Signed    bool
	// AddonsExposed says that the add-ons could not be marked, so every node can read them.
	AddonsExposed bool

	Publication Publication // the store's newest publication afterwards
}

// Publish publishes a directory to the store: it hashes the files, uploads the missing and archived ones, and then replaces the manifest atomically.
// Nodes see either the old or the new publication. A run after an interruption skips objects that are already uploaded. Objects of older
// manifests are not removed. If the store's manifest already lists the same objects, it stays, and there is no new serial.
//
// Concurrent publishers cannot silently overwrite each other: the second one gets store.ErrConflict.
func Publish(ctx context.Context, options PublishOptions) (Result, error) {
	result, err := publish(ctx, options)
	if err != nil {
		err = withAdvice(err, "run rekindle publish again")
		return result, fmt.Errorf("publish %s to %s: %w", options.Dir, options.Target, err)
	}
	return result, nil
}

// withAdvice adds what to do to a publisher's error. again says how to repeat the attempt.
func withAdvice(err error, again string) error {
	if errors.Is(err, store.ErrConflict) || errors.Is(err, store.ErrAgain) {
		err = fmt.Errorf("%w; someone else is publishing or editing at the same time: find out who, then %s", err, again)
	}
	if errors.Is(err, store.ErrDenied) {
		err = fmt.Errorf("%w; allow s3:PutObject, s3:GetObject and s3:ListBucket on the store", err)
	}
	return err
}

func publish(ctx context.Context, options PublishOptions) (result Result, err error) {
	from, err := openSourceDir(options)
	if err != nil {
		return result, err
	}
	defer from.root.Close()
	before, err := readTargetState(ctx, options)
	if err != nil {
		return result, err
	}

	m, err := scan(ctx, from, options.Progress)
	if err != nil {
		return result, err
	}
	cluster, err := readCluster(from, m)
	if err == nil && options.Approve != nil {
		err = options.Approve(m)
	}
	if err != nil {
		return result, err
	}

	result = Result{Objects: len(m.Objects), Bytes: m.Total()}
	who := readersOf(ctx, options.Target, m.Objects, before)
	send := func(ctx context.Context) error { return upload(ctx, from.content, options, m, who, &result) }
	if err := send(ctx); err != nil {
		return result, err
	}
	if result.AddonsExposed, err = who.mark(ctx, options); err != nil {
		return result, err
	}
	err = commit(ctx, options, draft{objects: m.Objects, cluster: cluster, by: options.By, upload: send}, before, &result)
	return result, err
}

// readCluster returns the directory's cluster.yaml as m lists it, or nil if m has none.
func readCluster(from *sourceDir, m *Manifest) ([]byte, error) {
	o, ok := m.Lookup(storekey.Cluster)
	if !ok {
		return nil, nil
	}

	file, err := from.open(storekey.Cluster)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	if err == nil && sha256Of(data) != o.SHA256 {
		err = fmt.Errorf("%s: %w while it was published", storekey.Cluster, store.ErrConflict)
	}
	return data, err
}

// openObject is an object's content.
type openObject interface {
	io.ReaderAt
	io.Closer
}

// opener opens an object in a directory or a bundle.
type opener func(Object) (openObject, error)

// upload sends every object that the target lacks, once per digest.
func upload(ctx context.Context, from opener, options PublishOptions, m *Manifest, who readers, result *Result) error {
	report := StartPhase(options.Progress, "upload", m.Total())
	var mu sync.Mutex
	seen := make(map[string]bool)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(cmp.Or(max(options.Parallel, 0), defaultUploads))
	for _, o := range m.Objects {
		if seen[o.SHA256] {
			report(o.Size)
			continue
		}
		seen[o.SHA256] = true
		group.Go(func() error {
			sent, err := uploadOne(ctx, from, options.Target, o, who.mastersOnly(o.SHA256))
			if err != nil {
				return fmt.Errorf("%s: %w", o.Path, err)
			}
			report(o.Size)
			if sent {
				mu.Lock()
				defer mu.Unlock()
				result.Uploaded++
				result.Sent += o.Size
			}
			return nil
		})
	}
	return group.Wait()
}

func uploadOne(ctx context.Context, from opener, target Target, o Object, mastersOnly bool) (sent bool, err error) {
	f, err := from(o)
	if err != nil {
		return false, err
	}
	defer f.Close()
	content := store.Content{ReaderAt: f, Size: o.Size, Digest: o.SHA256, MastersOnly: mastersOnly}
	for _, c := range o.Chunks {
		content.Parts = append(content.Parts, c.SHA256)
	}
	return target.Ensure(ctx, storekey.Object(o.SHA256), content)
}
