// Package clone keeps a clone of a cluster from reaching its original.
package clone

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rekindle/agent/config"
	"rekindle/agent/node"
	"rekindle/agent/pki"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/operator/etcd/access"
	"rekindle/operator/etcd/admin"
)

// Pair is an original and the store that is to become its clone.
type Pair struct {
	Original, Target store.Records
	From             string // the original's address
	Cluster          string // the clone's name
}

// CheckApart refuses a name or settings by which the clone's nodes would reach the original.
func (p Pair) CheckApart(ctx context.Context, clone *config.Config) error {
	original, err := access.PublishedConfig(ctx, p.Original)
	if err != nil {
		return fmt.Errorf("the original: %w", err)
	}
	if record, err := (&pki.CAStore{Records: p.Original}).Record(ctx, pki.Etcd); err == nil {
		original.Cluster = record.Cluster
	}
	if original.Cluster == p.Cluster {
		return fmt.Errorf("the original is also named %s, so the two would share volumes and DNS names: give the clone another name", p.Cluster)
	}

	keys, _, err := p.Target.Get(ctx, storekey.Keyring)
	if originals, _, _ := p.Original.Get(ctx, storekey.Keyring); err == nil && bytes.Equal(keys, originals) {
		return errors.New("it has the original's gossip keys: publish to an unused prefix, and do not copy the store")
	}

	shared := admin.SharedSettings(original, clone, store.Name(p.From))
	for _, theirs := range sectionConfigs(ctx, p.Original) {
		for _, ours := range sectionConfigs(ctx, p.Target) {
			shared = append(shared, admin.SharedSettings(theirs, ours, store.Name(p.From))...)
		}
	}
	if shared = slices.Compact(slices.Sorted(slices.Values(shared))); len(shared) > 0 {
		return fmt.Errorf("its cluster.yaml leads to the original by %s: change or remove that, and publish again", strings.Join(shared, ", "))
	}
	return nil
}

// sectionConfigs returns a store's configuration for each role and pool that has a section, and for all other nodes.
func sectionConfigs(ctx context.Context, records store.Records) (all []*config.Config) {
	data, _, _ := records.Get(ctx, node.ClusterFile) // access.PublishedConfig has reported an error
	shared := config.Layer{Name: node.ClusterFile, Data: data}
	plain := config.Resolve(shared)
	for _, role := range plain.Sections.Roles {
		all = append(all, config.ResolveFor(role, shared).Readable)
	}
	for _, pool := range plain.Sections.Pools {
		all = append(all, config.Resolve(shared, config.Layer{Name: "pool", Data: fmt.Appendf(nil, "pool: %q", pool)}).Readable)
	}
	return append(all, plain.Readable)
}
