package restart

import (
	"cmp"
	"context"
	"fmt"
	"path"

	"rekindle/agent/apply"
	"rekindle/agent/assets"
	"rekindle/agent/config"
	"rekindle/agent/human"
	"rekindle/agent/images"
	"rekindle/agent/node"
	"rekindle/agent/rollout"
)

// ForgetRefused removes the refusals of superseded editions from the record. It does nothing on minions.
func (r *Coordinator) ForgetRefused(ctx context.Context, n *node.Node, now string) {
	if !isServer(n) {
		return
	}
	if err := rollout.ClearRefusals(ctx, n.Records, now); err != nil {
		r.Logger.Debug("cannot clear refused editions", "error", err)
	}
}

// OpenStore opens the currently published edition.
func (r *Coordinator) OpenStore(ctx context.Context, n *node.Node) (*assets.Store, error) {
	options, err := r.StoreOptions(n.Clients, &n.Config, node.CacheDir)
	if err != nil {
		return nil, err
	}
	return assets.Open(ctx, options)
}

// checkNewerEdition returns ErrQueued if another edition was published after the plan was made, so the node checks it before restarting.
func (r *Coordinator) checkNewerEdition(ctx context.Context, n *node.Node) error {
	if n.Config.Rollout.Mode != config.RolloutAuto || !forPublished(n) {
		return nil
	}
	objects, err := r.OpenStore(ctx, n)
	if err != nil || objects.State().Stale != "" || Newest(objects) == Newest(n.Objects) {
		return nil //nolint:nilerr // if the store is unreadable, continue with the current edition
	}
	if now := Newest(objects); now != r.resyncedFor { // once: this node may not be able to use it
		r.resyncedFor = now
		r.Resync()
	}
	return fmt.Errorf("%w: a newer edition has been published", ErrQueued)
}

// Edition returns the edition that this node uses.
func Edition(objects *assets.Store) string { return rollout.Short(objects.State().Manifest) }

// Newest returns the published edition, even if the node rolled back from it.
func Newest(objects *assets.Store) string {
	state := objects.State()
	return rollout.Short(cmp.Or(state.Refused, state.Manifest))
}

// forPublished reports whether a restart may be due to the current edition. Once the node has been healthy with that edition, restarts
// have other causes, such as a renewed CA.
func forPublished(n *node.Node) bool {
	state := n.Objects.State()
	return state.Unverified || n.Objects.RollbackTarget() != state.Manifest
}

// PruneAssets removes assets that the node no longer needs from the cache.
func (r *Coordinator) PruneAssets(ctx context.Context, n *node.Node) {
	if freed, err := n.Objects.Prune(ctx); err != nil {
		r.Logger.Warn("cannot prune the asset cache", "error", err)
	} else if freed > 0 {
		r.Logger.Info("pruned the asset cache", "freed", human.Bytes(freed))
	}
}

// checkImages postpones a restart until the new edition's images are on the node. Otherwise their pods would be down in the meantime.
func (r *Coordinator) checkImages(n *node.Node) error {
	placed, err := apply.Owned(r.Host, images.Dir)
	if err != nil || r.Once {
		return nil //nolint:nilerr // the apply reports this error itself
	}
	for _, asset := range n.Want.Assets {
		if path.Dir(asset.Path) == images.Dir && asset.SHA256 != "" && placed[asset.Path] != asset.SHA256 {
			r.Resync()
			return fmt.Errorf("%w: its images are imported first", ErrQueued)
		}
	}
	return nil
}
