package assets

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
)

// Republish makes a new publication with the objects of the publication id, which may be the current
// one, and those of the loans. The files in options.Dir, if that is set, replace those of the publication. It restores the store's
// cluster.yaml, and follows the rules of Publish for signing and for concurrent publishers.
//
// With a key, it refuses a publication that this key did not sign. The error wraps store.ErrAbsent if
// the publication or one of its objects is not in the store.
func Republish(ctx context.Context, options PublishOptions, id string, loans ...Loan) (Result, error) {
	result, err := republish(ctx, options, id, loans)
	if err != nil {
		err = withAdvice(err, "run the command again")
		return result, fmt.Errorf("republish %.12s in %s: %w", id, options.Target, err)
	}
	return result, nil
}

func republish(ctx context.Context, options PublishOptions, id string, loans []Loan) (Result, error) {
	before, err := readTargetState(ctx, options)
	if err != nil {
		return Result{}, err
	}
	m, data, err := readPublication(ctx, options.Target, id)
	if err != nil {
		return Result{}, err
	}

	if err := checkSigned(ctx, options, data); err != nil {
		return Result{}, err
	}
	for _, loan := range loans {
		lender, signed, err := readPublication(ctx, options.Target, loan.From.ID)
		if err == nil {
			err = checkSigned(ctx, options, signed)
		}
		if err != nil {
			return Result{}, fmt.Errorf("assets of version %s: %w", loan.Version, err)
		}
		m.Objects = WithVersion(m.Objects, lender.Objects, loan.Version)
	}

	repeats := sha256Of(data)
	options.Origin.Commit = m.label.origin.Commit
	if options.Dir != "" {
		repeats, options.Origin.Commit = "", ""
		if err := replaceFiles(ctx, options, m, before); err != nil {
			return Result{}, err
		}
	}

	if err := CheckStored(ctx, options, m); err != nil {
		return Result{}, err
	}
	cluster, err := storedCluster(ctx, options.Target, m)
	if err != nil {
		return Result{}, err
	}

	result := Result{Objects: len(m.Objects), Bytes: m.Total()}
	if result.AddonsExposed, err = readersOf(ctx, options.Target, m.Objects, before).mark(ctx, options); err != nil {
		return result, err
	}
	err = commit(ctx, options, draft{objects: m.Objects, cluster: cluster, repeats: repeats, by: m.label.by}, before, &result)
	return result, err
}

// replaceFiles uploads the files of options.Dir, and puts them in the place of m's.
func replaceFiles(ctx context.Context, options PublishOptions, m *Manifest, before targetState) error {
	from, err := openSourceDir(options)
	if err != nil {
		return err
	}
	defer from.root.Close()
	own, err := scan(ctx, from, nil)
	if err != nil {
		return err
	}

	for i, o := range m.Objects {
		if other, replaced := own.Lookup(o.Path); replaced {
			m.Objects[i] = other
		}
	}
	return upload(ctx, from.content, options, own, readersOf(ctx, options.Target, m.Objects, before), new(Result))
}

// checkSigned refuses a manifest that none of the keys has signed. Anybody who can write to the store
// could have put it there, and a new signature would make nodes trust it.
func checkSigned(ctx context.Context, options PublishOptions, manifest []byte) error {
	if options.Key == nil {
		return nil
	}

	signed, err := isSignedBy(ctx, options.Target, manifest, options.publicKeys()...)
	if err != nil {
		return err
	}
	if !signed {
		return fmt.Errorf("%s: the signature is missing or not made with this key, so anybody who can write to the store "+
			"could have written the publication; give the key that signed it, or run rekindle publish --sign "+
			"on a directory with the files that you want", signedKey(manifest))
	}
	return nil
}

// CheckStored checks that the store has every object of m, with the right size.
func CheckStored(ctx context.Context, options PublishOptions, m *Manifest) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(cmp.Or(max(options.Parallel, 0), defaultUploads))

	for _, o := range m.Objects {
		group.Go(func() error {
			blob, err := retry(ctx, func(ctx context.Context) (store.Blob, error) {
				return options.Target.Stat(ctx, storekey.Object(o.SHA256))
			})
			if err == nil && blob.Size != o.Size {
				return fmt.Errorf("%s: %d bytes, the manifest says %d; %s", o.Path, blob.Size, o.Size, lostObjectHint)
			}
			if blob.Archived { // it may have a restored copy
				options.warn(fmt.Sprintf("%s: %v; %s", o.Path, store.ErrArchived, lostObjectHint))
			}
			if isNotFound(err) {
				return fmt.Errorf("%s: %w; %s", o.Path, err, lostObjectHint)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", o.Path, err)
			}
			return nil
		})
	}
	return group.Wait()
}

const lostObjectHint = "choose another publication, or run rekindle publish on a directory with this one's files"

// storedCluster returns the verified cluster.yaml of m from the store's objects, or nil if m has none.
func storedCluster(ctx context.Context, target Source, m *Manifest) ([]byte, error) {
	o, ok := m.Lookup(storekey.Cluster)
	if !ok {
		return nil, nil
	}

	data, err := retry(ctx, func(ctx context.Context) ([]byte, error) {
		return getOnce(ctx, target, storekey.Object(o.SHA256), maxRead, entryTimeout)
	})
	if errors.Is(err, store.ErrAbsent) { // callers would take that error for a publication without the file
		return nil, fmt.Errorf("%s: the store has lost %s; %s", storekey.Cluster, storekey.Object(o.SHA256), lostObjectHint)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", storekey.Cluster, err)
	}
	if sha256Of(data) != o.SHA256 {
		return nil, fmt.Errorf("%s: %s: sha256 mismatch; %s", storekey.Cluster, storekey.Object(o.SHA256), lostObjectHint)
	}
	return data, nil
}
