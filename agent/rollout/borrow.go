package rollout

import (
	"context"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/versions"
)

// borrow gives the node the assets of a version that the cluster cannot leave, if its publication is older than that version. A node can
// then go back from an upgrade with everything but the version, and a new master can boot the stable publication.
func (r *Coordinator) borrow(ctx context.Context, own Proposal, version string) {
	if assets.HasVersion(own.Objects.Manifest().Objects, version) {
		return
	}

	view, _ := ReadView(ctx, nil, own.Records) // during an outage the last look has to do
	for _, p := range view.Record.after(own.Objects.Publication(), *r.looked.Load()) {
		added, err := own.Objects.Borrow(ctx, assets.Loan{From: p, Version: version})
		if err != nil {
			r.Logger.Info("cannot look for assets in a later publication", "publication", p.String(), "error", err)
		}
		if added > 0 {
			return
		}
	}
}

// after returns the publications that are later than own, best lender first. newest need not be listed yet. An earlier publication never
// lends assets, because it may drop off the list while own is stable.
func (r Record) after(own, newest assets.Publication) []assets.Publication {
	at := r.position(own.Short())
	return slices.DeleteFunc(r.Lenders(newest), func(p assets.Publication) bool {
		listedLater := at >= 0 && r.position(p.Short()) > at
		return !listedLater && !own.Before(p)
	})
}

// Lenders returns the publications in which to look for the assets of a running version, best first. newest need not be listed yet.
func (r Record) Lenders(newest assets.Publication) (all []assets.Publication) {
	for _, p := range r.Publications {
		all = append(all, p.Publication)
	}
	if newest.ID != "" && r.position(newest.Short()) < 0 {
		all = append(all, newest)
	}

	slices.Reverse(all) // a later one may correct an asset
	slices.SortStableFunc(all, func(a, b assets.Publication) int { return r.doubt(a) - r.doubt(b) })
	return all
}

// Running returns what the servers ran when the record was read.
func (r Record) Running() versions.Record { return r.running }

// doubt is lowest for a publication that a server runs. A refused one comes next, because the cluster may have its version from there.
func (r Record) doubt(p assets.Publication) int {
	for _, server := range r.Servers {
		if server.Runs == p.Short() {
			return 0
		}
	}
	if len(r.Refusals(p.Short())) > 0 {
		return 1
	}
	return 2
}
