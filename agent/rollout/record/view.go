package record

import (
	"context"
	"errors"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/aws"
	"rekindle/agent/store"
	"rekindle/agent/versions"
)

// ReadTimeout bounds reading the cluster's running versions. On timeout a node falls back to its own last versions.
const ReadTimeout = 2 * time.Second

// SlowReadTimeout replaces ReadTimeout after a slow read. New masters and turns need the record, even from a store that is always
// slow.
const SlowReadTimeout = 15 * time.Second

// View is what a node has read in the store.
type View struct {
	Newest assets.Publication // zero if it cannot be read, or if the store has no manifest
	Stale  bool               // Newest comes from the cache or from a mirror
	Record Record
}

// Latest returns the newest publication that the node knows of.
func (v View) Latest() assets.Publication {
	candidate := v.Record.Candidate()
	outdated := v.Newest.Before(candidate) || v.Stale && candidate.ID != ""
	if v.Newest.ID == "" || outdated {
		return candidate
	}
	return v.Newest
}

// ReadView reads the record, and takes the newest publication from objects, which may be nil. A record that is damaged, or that
// the node may not read, counts as empty.
func ReadView(ctx context.Context, objects *assets.Store, records store.Records) (v View, err error) {
	if objects != nil {
		v.Newest, v.Stale = objects.Publication(), objects.State().Stale != ""
	}

	limit := 2 * ReadTimeout
	if objects != nil && !v.Stale { // the store has just answered, so it is slow at worst
		limit = SlowReadTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	v.Record, err = Read(ctx, records)
	if aws.Denied(err) || errors.Is(err, versions.ErrDamaged) {
		return v, nil
	}
	return v, err
}
