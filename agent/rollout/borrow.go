package rollout

import (
	"context"
	"regexp"
	"slices"

	"rekindle/agent/assets"
	"rekindle/agent/node"
)

// borrow gives the node the assets of a version that the cluster cannot leave, if its publication is older than that version. A node can
// then go back from an upgrade with everything but the version, and a new master can boot the stable publication.
func (r *Coordinator) borrow(ctx context.Context, n *node.Node, version string) {
	ofVersion := regexp.MustCompile(`(^|[^0-9.])` + regexp.QuoteMeta(version) + `([^0-9]|$)`).MatchString
	if slices.ContainsFunc(n.Objects.Manifest().Objects, func(o assets.Object) bool { return ofVersion(o.Path) }) {
		return
	}

	view, _ := ReadView(ctx, nil, n.Records) // during an outage the last look has to do
	for _, p := range view.Record.after(n.Objects.Publication(), *r.looked.Load()) {
		added, err := n.Objects.Borrow(ctx, p.ID, ofVersion)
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
func (r Record) after(own, newest assets.Publication) (later []assets.Publication) {
	at := r.position(own.Short())
	for i, p := range r.Publications {
		if at >= 0 && i > at || own.Before(p.Publication) {
			later = append(later, p.Publication)
		}
	}
	if r.position(newest.Short()) < 0 && own.Before(newest) {
		later = append(later, newest)
	}

	slices.Reverse(later) // a later one may correct an asset
	slices.SortStableFunc(later, func(a, b assets.Publication) int { return r.doubt(a) - r.doubt(b) })
	return later
}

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
