package rollout

import (
	"context"

	"rekindle/agent/assets"
	"rekindle/agent/rollout/record"
)

// borrow adds the assets of a version that the cluster cannot leave, if the node's publication is older than that version. A node
// can then go back from an upgrade with everything but the version, and a new master can boot the stable publication.
func (r *Coordinator) borrow(ctx context.Context, own Proposal, version string) {
	if assets.HasVersion(own.Objects.Manifest().Objects, version) {
		return
	}

	view, _ := record.ReadView(ctx, nil, own.Records) // during an outage, the last look is enough
	for _, p := range view.Record.LendersAfter(own.Objects.Publication(), *r.looked.Load()) {
		added, err := own.Objects.Borrow(ctx, assets.Loan{From: p, Version: version})
		if err != nil {
			r.Logger.Info("cannot look for assets in a later publication", "publication", p.String(), "error", err)
		}
		if added > 0 {
			return
		}
	}
}
