package prune

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/assets"
	"rekindle/agent/etcd"
	"rekindle/agent/etcd/backup"
	"rekindle/agent/rollout/record"
	"rekindle/agent/rollout/storecheck"
	"rekindle/agent/store"
	"rekindle/agent/store/storekey"
	"rekindle/agent/versions"
	"rekindle/operator/status/overview"
)

// contents is what a store has. Every part of it was read: an unknown one is an error.
type contents struct {
	newest       assets.Entry
	publications []publication // with the newest; each has a Time
	objects      map[string]store.Blob
	record       record.Record
	backups      []backup.Entry
	servers      []string // instances that a record names
	bulletins    []store.Blob
}

// read reads a store. The newest publication comes first, so that the listing has all that may follow it.
func read(ctx context.Context, from Store) (c contents, err error) {
	c.newest, err = readNewest(ctx, from)
	if err != nil {
		return c, err
	}
	if err := c.readRecords(ctx, from); err != nil {
		return c, err
	}
	for _, cluster := range overview.EtcdClusters {
		if err := c.readEtcd(ctx, from, cluster); err != nil {
			return c, err
		}
	}
	if err := c.readPublications(ctx, from); err != nil {
		return c, err
	}

	for _, need := range storecheck.Needs(c.record, c.newest.Publication) {
		if !slices.ContainsFunc(c.publications, func(e publication) bool { return e.ID == need.ID }) {
			return c, fmt.Errorf("the files of the %s publication are unknown, because %s.json is missing: restore its older version",
				need.Why, assets.ObjectKey(need.ID))
		}
	}
	c.bulletins, err = from.Blobs(ctx, path.Dir(storekey.Bulletin("any"))+"/")
	return c, err
}

func readNewest(ctx context.Context, from Store) (assets.Entry, error) {
	newest, err := assets.ReadEntry(ctx, from, "")
	if errors.Is(err, store.ErrAbsent) || assets.IsInvalid(err) {
		err = fmt.Errorf("%w; check the store's name, or run `rekindle publish`", err)
	}
	return newest, err
}

func (c *contents) readRecords(ctx context.Context, from Store) (err error) {
	_, err = versions.Read(ctx, from) // record.Read takes a damaged one for empty
	if err == nil {
		c.record, err = record.Read(ctx, from)
	}
	if errors.Is(err, versions.ErrDamaged) {
		return fmt.Errorf("%w; restore its older version, or wait until a master has replaced it", err)
	}
	c.servers = slices.Collect(maps.Keys(c.record.Servers))
	return err
}

func (c *contents) readEtcd(ctx context.Context, from Store, cluster string) error {
	lineage, _, err := etcd.ReadLineage(ctx, from, cluster)
	switch {
	case errors.Is(err, store.ErrAbsent):
	case err != nil:
		return fmt.Errorf("%s: %w", storekey.Lineage(cluster), err)
	case lineage.IsCopyIn(store.Name(from.String())):
		// The original would not send an object again that a later publication uses.
		return fmt.Errorf("this store is a copy or a replica of %s: prune that one", lineage.Store)
	case len(c.record.Bootable()) == 0:
		return fmt.Errorf("the store has a cluster, but %s does not say which publications its nodes boot: "+
			"wait until a master of this release runs", storekey.Rollout)
	default:
		for _, m := range lineage.Members {
			c.servers = append(c.servers, m.Instance, m.Name)
		}
	}

	backups, err := backup.Outline(ctx, from, cluster)
	c.backups = append(c.backups, backups...)
	return err
}

func (c *contents) readPublications(ctx context.Context, from Store) error {
	inventory, err := assets.ReadInventory(ctx, from)
	if err != nil {
		return err
	}
	c.objects = inventory.Objects
	if _, listed := inventory.Manifests[c.newest.ID]; !listed { // an early `publish` wrote only manifest.json
		inventory.Manifests[c.newest.ID], err = from.Stat(ctx, assets.ManifestKey)
		if err != nil {
			return fmt.Errorf("%s: %w", assets.ManifestKey, err)
		}
	}

	c.publications = make([]publication, len(inventory.Manifests))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, id := range slices.Sorted(maps.Keys(inventory.Manifests)) {
		group.Go(func() error {
			entry, err := assets.ReadEntry(ctx, from, id)
			if assets.IsInvalid(err) {
				return fmt.Errorf("publication %.12s: %w; restore that manifest, or delete it if you do not need it", id, err)
			}
			if err != nil {
				return err
			}
			published, _, err := entry.Published(ctx, from)
			entry.Time = cmp.Or(published, inventory.Manifests[id].Modified)
			c.publications[i] = outline(entry)
			return err
		})
	}
	return group.Wait()
}
