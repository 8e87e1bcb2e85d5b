package backup

import (
	"context"
	"errors"
	"fmt"

	"rekindle/agent/store"
)

// Pruned summarises what Prune did.
type Pruned struct {
	Backups []string // IDs of the complete backups that were removed
	Objects int      // removed
	Locked  []string // what Object Lock or a policy protects for now: keys, and a backup's deltas as one
}

// Prune carries out the removals from Plan. It removes a backup's data only after its manifest is gone, so a partly removed backup never
// looks complete. Locked objects are left for a later run and are not an error.
func Prune(ctx context.Context, blobs store.Blobs, plan []Removal) (Pruned, error) {
	p := pruning{blobs: blobs}
	var failed error
	for _, removal := range plan {
		if err := p.remove(ctx, removal); err != nil {
			failed = errors.Join(failed, fmt.Errorf("removing backup %s of etcd %s: %w", removal.Entry.ID, removal.Entry.Cluster, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return p.done, failed
}

type pruning struct {
	blobs store.Blobs
	done  Pruned
}

func (p *pruning) remove(ctx context.Context, removal Removal) error {
	entry := removal.Entry
	if !removal.DeltasOnly {
		if gone, err := p.removeObject(ctx, entry.ManifestKey()); err != nil || !gone {
			return err
		}
		if entry.Complete {
			p.done.Backups = append(p.done.Backups, entry.ID)
		}
		if _, err := p.removeObject(ctx, entry.SnapshotKey()); err != nil {
			return err
		}
	}
	if !removal.DeltasOnly && entry.Reason != "" {
		if _, err := p.removeObject(ctx, entry.reasonKey()); err != nil {
			return err
		}
	}

	var keys []string
	for _, delta := range entry.Deltas {
		keys = append(keys, delta.Key)
	}
	removed, err := p.blobs.RemoveAll(ctx, keys)
	p.done.Objects += removed
	if errors.Is(err, store.ErrLocked) {
		p.done.Locked = append(p.done.Locked, entry.Key(deltasDir))
		return nil
	}
	return err
}

// removeObject removes one object. It returns false and no error if the object is locked.
func (p *pruning) removeObject(ctx context.Context, key string) (bool, error) {
	err := p.blobs.Remove(ctx, key)
	switch {
	case errors.Is(err, store.ErrLocked):
		p.done.Locked = append(p.done.Locked, key)
		return false, nil
	case err == nil:
		p.done.Objects++
	case !errors.Is(err, store.ErrAbsent):
		return false, err
	}
	return true, nil
}
