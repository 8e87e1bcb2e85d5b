package access

import (
	"context"
	"errors"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/store"
)

// PublishedConfig returns the defaults with a store's cluster.yaml, if it has one.
func PublishedConfig(ctx context.Context, records store.Records) (*config.Config, error) {
	data, _, err := records.Get(ctx, node.ClusterFile)
	if errors.Is(err, store.ErrAbsent) || errors.Is(err, store.ErrNoStore) {
		return config.Default(), nil
	}
	if err != nil {
		return nil, err
	}

	cfg, problems := config.Load(config.Layer{Name: node.ClusterFile, Data: data})
	if cfg == nil {
		return nil, problems
	}
	return cfg, nil
}
