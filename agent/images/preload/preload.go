// Package preload gives a node the images of the publication whose add-ons the masters apply.
//
// Add-ons follow the masters, while a node may wait for its turn, or have refused that publication. Without a registry their pods
// could not start there, and without its network plugin a new node would never be ready.
package preload

import (
	"context"
	"errors"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"rekindle/agent/assets"
	"rekindle/agent/images"
	"rekindle/agent/node"
	"rekindle/agent/plan"
	"rekindle/internal/latest"
	"rekindle/internal/osfile"
	"rekindle/internal/sleep"
)

// The pauses after a failure. A boot may wait for these images, so they stay short while the node imports its own.
const (
	firstPause   = time.Second
	longestPause = 5 * time.Minute
	ownPause     = 10 * time.Second
)

// Loader is the service. It follows the applied plan, so no change restarts it.
type Loader struct {
	*node.Base
	Current *node.Latest
	Addons  *latest.Value[string] // the ID of the add-ons' publication; "" while it is unknown
}

// settings are what the Loader needs of the applied plan.
type settings struct {
	objects *assets.Store
	options func() (assets.Options, error) // to open another publication
	input   plan.Input                     // without a manifest
	want    *plan.Plan
}

func (l *Loader) settingsOf(n *node.Node) settings {
	return settings{objects: n.Objects, want: n.Want, input: plan.Input{Config: n.Config, Role: n.Role, Facts: n.Facts},
		options: func() (assets.Options, error) { return l.StoreOptions(n.Clients, &n.Config, node.CacheDir) }}
}

// Run imports the images after each change of the publication and each resync, until ctx ends. It only logs failures.
func (l *Loader) Run(ctx context.Context) {
	additional := &images.Additional{
		Importer: images.Importer{Host: l.Host, Run: images.OnNode(l.Host), Logger: l.Logger},
		Own:      func() ([]images.Archive, error) { return images.Archives(l.Host) },
		Space:    osfile.SpaceOf,
	}
	for failures := 0; ctx.Err() == nil; {
		n, applied, _ := l.Current.Get()
		id, changed, _ := l.Addons.Get()
		var err error
		if n != nil {
			err = l.load(ctx, additional, l.settingsOf(n), id)
		}

		var again <-chan time.Time
		switch {
		case err == nil, ctx.Err() != nil:
			failures = 0
		case errors.Is(err, images.ErrOwnFirst):
			again = time.After(sleep.Backoff(failures, firstPause, ownPause))
			failures++
		default:
			l.Logger.Warn("add-ons may lack their images on this node; the agent tries again", "publication", id, "error", err)
			again = time.After(sleep.Backoff(failures, firstPause, longestPause))
			failures++
		}

		select {
		case <-ctx.Done():
		case <-applied:
		case <-changed:
		case <-again:
		}
	}
}

func (l *Loader) load(ctx context.Context, additional *images.Additional, s settings, id string) (err error) {
	if id == "" || s.objects.State().Unverified {
		return nil
	}

	from, want := s.objects, s.want
	if from.Publication().ID != id {
		if from, err = s.open(ctx, id); err != nil {
			return err
		}
		if want, err = s.planWithImages(from.Manifest()); err != nil {
			return err
		}
	}
	if !images.Imports(want) && !images.Imports(s.want) {
		return nil
	}

	offers, err := l.offers(from, want, s.input.Config.Timeouts.Assets)
	if err != nil {
		return err
	}
	return additional.Take(ctx, offers)
}

// open opens a publication, which is verified like the node's own.
func (s settings) open(ctx context.Context, id string) (*assets.Store, error) {
	options, err := s.options()
	if err != nil {
		return nil, err
	}
	options.Publication = id
	return assets.Open(ctx, options)
}

// planWithImages returns the plan that the node's own role and configuration make with another publication's images. The rest of that
// publication may be just what this node cannot use.
func (s settings) planWithImages(other *assets.Manifest) (*plan.Plan, error) {
	own := slices.DeleteFunc(slices.Clone(s.objects.Manifest().Objects), func(o assets.Object) bool {
		return strings.HasPrefix(o.Path, "images/")
	})

	digests := map[string]string{}
	for _, o := range slices.Concat(own, other.Objects) {
		digests[o.Path] = o.SHA256
	}
	s.input.Manifest = digests
	return plan.Make(s.input)
}

// offers returns a plan's archives, at their places in the cache.
func (l *Loader) offers(from *assets.Store, want *plan.Plan, timeout time.Duration) (all []images.Offer, err error) {
	for _, asset := range want.Assets {
		o, published := from.Manifest().Lookup(asset.Object)
		if !published || path.Dir(asset.Path) != images.Dir {
			continue
		}
		file, err := filepath.Rel(l.Host.Root(), from.File(o))
		if err != nil {
			return nil, err
		}

		fetch := func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, timeout)
			defer cancel()
			return from.Fetch(ctx, o)
		}
		all = append(all, images.Offer{Archive: images.Archive{Path: "/" + file, SHA256: o.SHA256}, Name: o.Path, Size: o.Size, Fetch: fetch})
	}
	return all, nil
}
