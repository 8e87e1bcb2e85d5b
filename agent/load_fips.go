package agent

import (
	"context"

	"rekindle/agent/assets"
	"rekindle/agent/node"
	"rekindle/agent/status/reasons"
	"rekindle/agent/store"
	"rekindle/internal/fips"
)

// loadWithFIPS loads a publication again, because its `fips` selects other endpoints than those by which the node has found it.
func (a *Agent) loadWithFIPS(ctx context.Context, o origin, objects *assets.Store, on bool) (_ *node.Node, err error) {
	o.launchConfig, o.records = o.withFIPS(on), new(store.Prefetcher)
	if o.clients, err = a.connect(ctx, o.launchConfig); err != nil {
		return nil, err
	}

	if objects.State().Stale == "" { // opening it by its ID would hide that
		if objects, err = a.openStore(ctx, o.clients, o.config, objects.Publication().ID); err != nil {
			return nil, err
		}
	}
	return a.loadFrom(ctx, o, objects)
}

func (l launchConfig) withFIPS(on bool) launchConfig {
	changed := *l.config
	changed.FIPS = on
	l.config = &changed
	return l
}

// warnOfFIPS says what `fips: true` cannot give this node.
func (a *Agent) warnOfFIPS(in *node.Inputs) {
	if !in.Config.FIPS {
		return
	}
	if fips.Module() == "" {
		a.Recorder.Warn(reasons.ConfigWarning, "bake an image with the FIPS build: see docs/guides/fips.md",
			"fips: this agent does not run Go's validated module in FIPS mode")
	}
	if region := in.Facts.Instance.Region; !fips.HasEndpoints(region) {
		a.Recorder.Warn(reasons.ConfigWarning, "only regions in the US and Canada have them", "fips: "+region+" has no FIPS endpoints, so the agent uses the others")
	}
}
