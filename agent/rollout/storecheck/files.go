package storecheck

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/assets"
	"rekindle/agent/store"
)

const (
	// maxVerified is the size up to which an object is read and hashed, in bytes. Of a larger one the check
	// reads one byte, which needs the same permissions and KMS key. More finds more damage, and costs traffic.
	maxVerified   = 1 << 20
	parallelReads = 16
)

var errDamaged = errors.New("it does not match the manifest")

// file is an object that a new node may read.
type file struct {
	assets.Object
	of string // its publication, for messages
}

// checkFiles checks each object once, under the name that it has first.
func (a *Auditor) checkFiles(ctx context.Context, r *Result, files []file, inventory assets.Inventory) {
	seen := map[string]bool{}
	files = slices.DeleteFunc(files, func(f file) bool {
		again := seen[f.SHA256]
		seen[f.SHA256] = true
		return again || f.Size == 0 // nodes request no empty object
	})

	errs := make([]error, len(files))
	var group errgroup.Group
	group.SetLimit(parallelReads)
	for i, f := range files {
		group.Go(func() error {
			errs[i] = a.checkFile(ctx, f.Object, inventory.Objects[f.SHA256])
			return nil
		})
	}
	_ = group.Wait() // errs has the errors

	r.Objects, a.readable = len(files), map[string]store.Version{}
	for i, f := range files {
		key := assets.ObjectKey(f.SHA256)
		a.note(r, fmt.Sprintf("%s of %s, at %s,", f.Path, f.of, key), errs[i])
		if errs[i] == nil {
			a.readable[key] = inventory.Objects[f.SHA256].Version
		}
	}
}

// checkFile compares an object with its entry in the listing, which is zero if it has none.
func (a *Auditor) checkFile(ctx context.Context, o assets.Object, listed store.Blob) error {
	switch {
	case listed.Key == "":
		return store.ErrAbsent
	case listed.Archived:
		return store.ErrArchived
	case listed.Size != o.Size:
		return errDamaged
	case a.ListOnly, listed.Version != "" && a.readable[listed.Key] == listed.Version:
		return nil
	}

	var part store.Range
	if o.Size > maxVerified {
		part.Length = 1
	}
	body, err := a.Store.Read(ctx, listed.Key, part)
	if err != nil {
		return err
	}
	defer body.Close()

	digest := sha256.New()
	if _, err := io.Copy(digest, body); err != nil {
		return err
	}
	if o.Size <= maxVerified && hex.EncodeToString(digest.Sum(nil)) != o.SHA256 {
		return errDamaged
	}
	return nil
}
