package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"rekindle/agent/plan"
	"rekindle/agent/status/reasons"
)

// placement is an asset of the plan with its pending change.
type placement struct {
	plan.Asset
	sum    string // the desired sha256; empty until known
	source string // in the cache
	stage  string // the real path of the directory that an archive is extracted into
	change Change // has no action if the asset is already in place
}

// maxConcurrentHashes limits how many files are hashed concurrently.
const maxConcurrentHashes = 4

// checkAssets finds the assets that must be placed. Files that match the record are not read. Other files are hashed, so that those
// from the image are not replaced with identical copies.
func (a *pass) checkAssets(ctx context.Context) error {
	all := make([]*placement, len(a.plan.Assets))
	owned := make([]ownedAsset, len(all))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxConcurrentHashes)
	for i, asset := range a.plan.Assets {
		p := &placement{Asset: asset, sum: asset.SHA256, change: Change{Kind: "asset", Name: asset.Path, Action: "create", Detail: asset.Object}}
		p.Mode = cmp.Or(p.Mode, 0o755)
		if p.sum == "" && a.dry {
			p.sum = a.old.Assets[p.Path].SHA256 // a preview does not know the store's current digest
		}
		all[i], owned[i] = p, a.old.Assets[p.Path]
		if p.sum != "" {
			group.Go(func() (err error) {
				owned[i], err = a.compareAsset(ctx, p)
				return err
			})
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	for i, p := range all {
		if owned[i].SHA256 != "" {
			a.rec.Assets[p.Path] = owned[i]
		}
		if sum := cmp.Or(p.SHA256, owned[i].SHA256); sum != "" {
			a.sums[p.Path] = sum
		}
		if p.change.Action != "" {
			a.placing = append(a.placing, p)
		}
		if p.change.Action != "" && p.change.Action != "chmod" {
			a.fetching = append(a.fetching, p)
		}
	}
	return nil
}

// compareAsset determines the action for an asset, and returns the record entry to keep until that action is done.
func (a *pass) compareAsset(ctx context.Context, p *placement) (ownedAsset, error) {
	owned, known := a.old.Assets[p.Path]
	recorded := known && owned.SHA256 == p.sum
	p.change.Drift = recorded && !a.old.InProgress
	if p.Unpack {
		if !recorded {
			return owned, nil
		}
		there, err := a.archiveIntact(p.Asset, owned)
		if there {
			p.change.Action = ""
		}
		return owned, err
	}
	entry, err := a.Host.Stat(p.Path)
	if err != nil || entry.Kind == KindNone {
		return owned, err
	}
	p.change.Action = "update"
	if entry.Kind != KindFile {
		return owned, nil
	}
	if !recorded || owned.Stamp != entry.Stamp {
		sum, err := a.Host.Sum(ctx, p.Path)
		if err != nil || sum != p.sum {
			return owned, err
		}
	}
	p.change.Action = ""
	if entry.Mode != p.Mode {
		p.change.Action, p.change.Detail = "chmod", fmt.Sprintf("to %04o", p.Mode)
	}
	if owned.Stamp != entry.Stamp {
		entry.Stamp = Stamp{} // finish stamps the file once it is durable
	}
	return ownedAsset{SHA256: p.sum, Mode: p.Mode, Stamp: entry.Stamp}, nil
}

// fetch downloads missing assets while certificates are issued and etcd is prepared. Afterwards the content of every file is known.
func (a *pass) fetch(ctx context.Context) error {
	group, groupCtx := errgroup.WithContext(ctx)
	if len(a.fetching) > 0 && !a.dry {
		group.Go(func() error { return a.step(groupCtx, "assets", a.fetchAssets) })
	}
	group.Go(func() error { return a.prepareCertsAndEtcd(groupCtx) })
	if err := group.Wait(); err != nil {
		return err
	}
	for _, p := range a.fetching {
		if p.SHA256 == "" && !a.dry {
			a.sums[p.Path] = p.sum
		}
	}
	return a.digestInputs(ctx)
}

// prepareCertsAndEtcd issues certificates and then prepares the etcd members. The order matters in a new cluster: a lineage in the store
// shows that the cluster has run before, which prevents CAs from being created.
func (a *pass) prepareCertsAndEtcd(ctx context.Context) error {
	if len(a.plan.Authorities)+len(a.plan.Certs) > 0 {
		if err := a.step(ctx, "certs", a.ensureCerts); err != nil {
			return err
		}
	}
	if a.dry {
		return a.previewEtcd()
	}
	if len(a.plan.Etcd) == 0 {
		return nil
	}
	return a.step(ctx, "etcd", a.prepareEtcd)
}

func (a *pass) fetchAssets(ctx context.Context) error {
	if a.Assets == nil {
		return fmt.Errorf("%s: there is no store to fetch assets from (set `store` in the configuration)", a.fetching[0].Object)
	}
	assets := make([]plan.Asset, len(a.fetching))
	for i, p := range a.fetching {
		assets[i] = p.Asset
	}
	ctx, done := withWait(ctx, a.limit.Assets, "assets: fetch", fmt.Sprintf("%d objects, verified", len(assets)))
	defer done()
	if err := a.Assets.Fetch(ctx, assets); err != nil {
		return err
	}
	for _, p := range a.fetching {
		source, sum, err := a.Assets.File(p.Asset)
		if err != nil {
			return err
		}
		if p.SHA256 != "" && p.SHA256 != sum {
			return reasons.Fail(reasons.AssetCorrupt, "", fmt.Errorf("asset %s: sha256 %s in the cache, %s in the plan", p.Object, sum, p.SHA256))
		}
		p.source, p.sum = source, sum
		if p.SHA256 != "" {
			continue
		}
		owned, err := a.compareAsset(ctx, p)
		if err != nil {
			return err
		}
		if owned.SHA256 != "" {
			a.rec.Assets[p.Path] = owned
		}
	}
	a.placing = slices.DeleteFunc(a.placing, func(p *placement) bool { return p.change.Action == "" })
	return nil
}
