package node

import (
	"context"
	"fmt"
	"sync"

	"rekindle/agent/assets"
	"rekindle/agent/plan"
	"rekindle/agent/status/progress"
)

// Assets adapts the store to apply.Assets.
type Assets struct {
	Store *assets.Store
	found sync.Map // assets.Object by the path in the manifest
}

// Fetch implements apply.Assets.
func (a *Assets) Fetch(ctx context.Context, wanted []plan.Asset) error {
	list := make([]assets.Object, 0, len(wanted))
	for _, asset := range wanted {
		object, err := a.Store.Lookup(ctx, asset.Object)
		if err != nil {
			return err
		}
		a.found.Store(object.Path, object)
		list = append(list, object)
	}
	return a.Store.Fetch(ctx, list...)
}

// File implements apply.Assets.
func (a *Assets) File(asset plan.Asset) (path, sha256 string, err error) {
	found, ok := a.found.Load(asset.Object)
	if !ok {
		return "", "", fmt.Errorf("asset %s: not fetched yet", asset.Object)
	}
	object := found.(assets.Object)
	return a.Store.File(object), object.SHA256, nil
}

// Prefetch downloads and flushes a plan's assets without applying the plan. It takes its time on a node with etcd.
func (n *Node) Prefetch(ctx context.Context, want *plan.Plan) (err error) {
	ctx, span := progress.Step(ctx, "fetch")
	defer func() { span.Done(err) }()
	ctx, cancel := context.WithTimeout(ctx, n.Config.Timeouts.Assets)
	defer cancel()
	if len(want.Etcd) > 0 {
		ctx = assets.Paced(ctx)
	}
	if err := n.Engine.Assets.Fetch(ctx, want.Assets); err != nil {
		return err
	}
	return n.Objects.Sync(ctx)
}
