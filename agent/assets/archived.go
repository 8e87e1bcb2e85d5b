package assets

import (
	"context"
	"errors"

	"rekindle/agent/store"
)

// overArchives is a target whose archived records read as empty ones, so that a publisher can replace them.
type overArchives struct{ Target }

// Get implements store.Records.
func (t overArchives) Get(ctx context.Context, key string) ([]byte, store.Version, error) {
	data, version, err := t.Target.Get(ctx, key)
	if !errors.Is(err, store.ErrArchived) {
		return data, version, err
	}

	blob, err := t.Stat(ctx, key)
	if err != nil {
		return nil, "", err
	}
	return []byte{}, blob.Version, nil
}
