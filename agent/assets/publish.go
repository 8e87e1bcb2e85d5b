package assets

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"aead.dev/minisign"
	"golang.org/x/sync/errgroup"

	"rekindle/agent/store"
)

// PublishOptions configures Publish.
type PublishOptions struct {
	Dir      string
	Target   Target
	Key      *minisign.PrivateKey // signs the manifest; nil publishes it unsigned. SecretKey reads one.
	Parallel int                  // objects uploaded at a time; default 4
	Progress func(Progress)       // if set, called often, by one goroutine at a time
}

// Result summarises what Publish did.
type Result struct {
	Manifest  string // sha256 of manifest.json
	Objects   int
	Bytes     int64
	Uploaded  int // objects that were not there yet
	Sent      int64
	Unchanged bool // the store already had this manifest
}

// Publish publishes a directory to the store: it hashes the files, uploads the missing ones, and then replaces the manifest atomically.
// Nodes see either the old or the new edition. A run after an interruption skips objects that are already uploaded. Objects of older
// manifests are not removed.
//
// Concurrent publishers cannot silently overwrite each other: the second one gets store.ErrConflict.
func Publish(ctx context.Context, options PublishOptions) (Result, error) {
	result, err := publish(ctx, options)
	if errors.Is(err, store.ErrConflict) || errors.Is(err, store.ErrAgain) {
		err = fmt.Errorf("%w; someone else is publishing or editing at the same time: find out who, then run rekindle publish again", err)
	}
	if errors.Is(err, store.ErrDenied) {
		err = fmt.Errorf("%w; allow s3:PutObject, s3:GetObject and s3:ListBucket on the store", err)
	}
	if err != nil {
		return result, fmt.Errorf("publish %s to %s: %w", options.Dir, options.Target, err)
	}
	return result, nil
}

func publish(ctx context.Context, options PublishOptions) (result Result, err error) {
	root, err := os.OpenRoot(options.Dir)
	if err != nil {
		return result, err
	}
	defer root.Close()
	before, err := readTargetState(ctx, options.Target)
	if err != nil {
		return result, err
	}
	if before.signature != nil && options.Key == nil {
		return result, fmt.Errorf("the store is signed, and nodes that know its key would refuse an unsigned manifest: "+
			"give --sign KEY, or delete %s first", signatureKey)
	}
	m, err := scan(ctx, root, options.Progress)
	if err != nil {
		return result, err
	}
	data, err := m.Encode()
	if err != nil {
		return result, err
	}
	result = Result{Manifest: sha256Of(data), Objects: len(m.Objects), Bytes: m.Total()}
	if err := upload(ctx, root, options, m, StartPhase(options.Progress, "upload", m.Total()), &result); err != nil {
		return result, err
	}
	return result, commit(ctx, root, options, m, data, before, &result)
}

// targetState is the state of the store before publishing. The commit fails if the manifest or cluster.yaml it replaces has changed.
type targetState struct {
	manifest, signature, cluster []byte // nil if absent
}

func readTargetState(ctx context.Context, target Target) (f targetState, err error) {
	for key, data := range map[string]*[]byte{manifestKey: &f.manifest, clusterKey: &f.cluster, signatureKey: &f.signature} {
		*data, err = retry(ctx, func(ctx context.Context) ([]byte, error) {
			data, _, err := target.Get(ctx, key)
			return data, err
		})
		if err != nil && !isNotFound(err) {
			return f, err
		}
	}
	return f, nil
}

// upload sends every object that the target lacks, once per digest.
func upload(ctx context.Context, root *os.Root, options PublishOptions, m *Manifest, report func(int64), result *Result) error {
	var mu sync.Mutex
	seen := make(map[string]bool)
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(cmp.Or(max(options.Parallel, 0), 4))
	for _, o := range m.Objects {
		if seen[o.SHA256] {
			report(o.Size)
			continue
		}
		seen[o.SHA256] = true
		group.Go(func() error {
			sent, err := uploadOne(ctx, root, options.Target, o)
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

func uploadOne(ctx context.Context, root *os.Root, target Target, o Object) (sent bool, err error) {
	f, err := root.Open(filepath.FromSlash(o.Path))
	if err != nil {
		return false, err
	}
	defer f.Close()
	content := store.Content{ReaderAt: f, Size: o.Size, Digest: o.SHA256}
	for _, c := range o.Chunks {
		content.Parts = append(content.Parts, c.SHA256)
	}
	return target.Ensure(ctx, objectKey(o.SHA256), content)
}

// commit replaces the manifest. It first writes the signature under the manifest's digest, so no reader sees a manifest without one. The
// signature's well-known name is written afterwards, for humans and `minisign -V`. See signatureOf.
func commit(ctx context.Context, root *os.Root, options PublishOptions, m *Manifest, data []byte, before targetState, result *Result) error {
	result.Unchanged = bytes.Equal(before.manifest, data)
	target := options.Target
	var signature []byte
	if options.Key != nil {
		public := options.Key.Public().(minisign.PublicKey)
		if signature = before.signature; !result.Unchanged || !minisign.Verify(public, data, signature) {
			result.Unchanged = false
			signature = minisign.Sign(*options.Key, data)
			if err := replace(ctx, target, signedKey(data), signature, always); err != nil {
				return fmt.Errorf("signature: %w", err)
			}
		}
	}
	if !bytes.Equal(before.manifest, data) {
		for _, edition := range [][]byte{before.manifest, data} { // new nodes need it if the others roll back to it
			if edition == nil {
				continue
			}
			if err := replace(ctx, target, editionKey(sha256Of(edition)), edition, always); err != nil {
				return fmt.Errorf("manifest: %w", err)
			}
		}
		if err := replace(ctx, target, manifestKey, data, ifUnchanged(before.manifest)); err != nil {
			return err
		}
	}
	if signature != nil && !bytes.Equal(before.signature, signature) {
		if err := replace(ctx, target, signatureKey, signature, always); err != nil {
			return fmt.Errorf("signature: %w", err)
		}
	}
	published, ok := m.Lookup(clusterKey)
	if !ok {
		return nil // keep a cluster.yaml that was written to the store directly
	}
	cluster, err := root.ReadFile(clusterKey)
	switch {
	case err != nil:
		return err
	case sha256Of(cluster) != published.SHA256:
		return fmt.Errorf("%s: %w while it was published", clusterKey, store.ErrConflict)
	case before.cluster != nil && bytes.Equal(before.cluster, cluster):
		return nil
	}
	result.Unchanged = false
	return replace(ctx, target, clusterKey, cluster, ifUnchanged(before.cluster))
}

// replace writes data to key if allowed accepts the current content (nil if absent), and returns store.ErrConflict otherwise. It skips the
// write if the content is unchanged.
func replace(ctx context.Context, target Target, key string, data []byte, allowed func(now []byte) bool) error {
	return store.Change(ctx, target, key, func(now []byte) ([]byte, error) {
		switch {
		case now != nil && bytes.Equal(now, data):
			return nil, nil
		case !allowed(now):
			return nil, fmt.Errorf("%s: %w", key, store.ErrConflict)
		}
		return data, nil
	})
}

func always([]byte) bool { return true }

func ifUnchanged(before []byte) func([]byte) bool {
	return func(now []byte) bool { return bytes.Equal(now, before) }
}
