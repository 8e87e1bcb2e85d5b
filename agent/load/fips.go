package load

import (
	"context"

	"rekindle/agent/assets"
	"rekindle/agent/node"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/fips"
)

// loadWithFIPS loads a publication again, because its `fips` selects other endpoints than the node has used so far.
func (l *Loader) loadWithFIPS(ctx context.Context, o origin, objects *assets.Store, on bool) (_ *node.Node, err error) {
	o.launchConfig, o.records = o.withFIPS(on), new(store.Prefetcher)
	if o.clients, err = l.connect(ctx, o.launchConfig); err != nil {
		return nil, err
	}

	if objects.State().Stale == "" { // opening it by its ID would hide that the manifest is stale
		if objects, err = l.openStore(ctx, o.clients, o.config, objects.Publication().ID); err != nil {
			return nil, err
		}
	}
	return l.loadFrom(ctx, o, objects)
}

func (l launchConfig) withFIPS(on bool) launchConfig {
	changed := *l.config
	changed.FIPS = on
	l.config = &changed
	return l
}

// warnOfFIPS says what `fips: true` cannot give this node.
func (l *Loader) warnOfFIPS(in *node.Inputs) {
	if !in.Config.FIPS {
		return
	}
	if fips.Module() == "" {
		l.Recorder.Warn(reasons.ConfigWarning, "bake an image with the FIPS build: see docs/guides/fips.md",
			"fips: this agent does not run Go's validated module in FIPS mode")
	}
	if region := in.Facts.Instance.Region; !fips.HasEndpoints(region) {
		l.Recorder.Warn(reasons.ConfigWarning, "only regions in the US and Canada have them", "fips: "+region+" has no FIPS endpoints, so the agent uses the others")
	}
}
